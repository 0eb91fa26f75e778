/* SPDX-License-Identifier: Apache-2.0 */
/* service.c - builds the protobuf-c service of a Python class, and starts its
 * actors or hosts its entities. */
#include "bindings/python/native/bridge.h"

#include <hardtack/entity.h>

#define SERVICE_CAPSULE "hardtack.Service"

/* The rows are sorted by name. */
static bool
define_methods(struct htpy_service *service, PyObject *rows, unsigned count)
{
    ProtobufCMethodDescriptor *methods = (void *)(service + 1);
    unsigned *by_name = (void *)(methods + count);

    service->descriptor.magic = PROTOBUF_C__SERVICE_DESCRIPTOR_MAGIC;
    service->descriptor.methods = methods;
    service->descriptor.method_indices_by_name = by_name;
    for (unsigned i = 0; i < count; i++) {
        struct htpy_type *input, *output;
        int is_stream;

        if (!PyArg_ParseTuple(PyTuple_GetItem(rows, i), "sO&O&p",
                              &methods[i].name, htpy_to_type, &input,
                              htpy_to_type, &output, &is_stream)) {
            return false;
        }
        methods[i].input = &input->pb;
        methods[i].output = &output->pb;
        by_name[i] = i;
        service->descriptor.n_methods = i + 1;
        if (is_stream && ht_service_declare_stream(&service->descriptor,
                                                   methods[i].name) != HT_OK) {
            PyErr_NoMemory();
            return false;
        }
    }
    return true;
}

PyObject *htpy_service(PyObject *module, PyObject *args)
{
    struct htpy_service model = {.behavior = htpy_behavior}, *service;
    unsigned long long number;
    int for_administrators;
    unsigned count;
    PyObject *rows;

    (void)module;
    if (!PyArg_ParseTuple(args, "O&sO!KIp", htpy_to_bridge, &model.bridge,
                          &model.descriptor.name, &PyTuple_Type, &rows, &number,
                          &model.unfinished_max, &for_administrators)) {
        return NULL;
    }
    count = (unsigned)PyTuple_Size(rows);
    service =
        malloc(sizeof(*service) +
               count * (sizeof(unsigned) + sizeof(ProtobufCMethodDescriptor)));
    if (service == NULL) {
        return PyErr_NoMemory();
    }
    *service = model;
    if (!define_methods(service, rows, count)) {
        free(service);
        return NULL;
    }
    service->strings = Py_BuildValue("OO", PyTuple_GetItem(args, 1), rows);
    if (service->strings == NULL) {
        free(service);
        return NULL;
    }
    service->descriptor.short_name = service->descriptor.name;
    service->descriptor.c_name = service->descriptor.package = "";
    service->base = (ProtobufCService){&service->descriptor, htpy_invoke, NULL};
    service->behavior.service = &service->base;
    service->number = number;
    service->for_administrators = for_administrators != 0;
    SLIST_INSERT_HEAD(&service->bridge->services, service, link);
    return PyCapsule_New(service, SERVICE_CAPSULE, NULL);
}

void htpy_free_services(struct htpy_bridge *bridge)
{
    struct htpy_service *service;

    while ((service = SLIST_FIRST(&bridge->services)) != NULL) {
        SLIST_REMOVE_HEAD(&bridge->services, link);
        Py_DECREF(service->strings);
        free(service);
    }
}

static int to_spec(PyObject *capsule, void *ret_spec)
{
    struct htpy_service *service =
        PyCapsule_GetPointer(capsule, SERVICE_CAPSULE);
    ht_actor_spec *spec = ret_spec;

    if (service != NULL) {
        spec->behavior = &service->behavior;
        spec->arg = service;
    }
    return service != NULL;
}

PyObject *htpy_spawn(PyObject *module, PyObject *args)
{
    struct htpy_bridge *bridge;
    ht_actor_spec spec = {0};
    PyObject *result;
    ht_ref ref;
    ht_err err;
    int collects;

    (void)module;
    if (!PyArg_ParseTuple(args, "O&O&zI", htpy_to_bridge, &bridge, to_spec,
                          &spec, &spec.name, &spec.mailbox_messages_max) ||
        htpy_enter(bridge) == NULL) {
        return NULL;
    }
    err = ht_spawn(bridge->node, &spec, &ref);
    collects = PyGC_Disable(); /* see htpy_join() */
    result =
        err == HT_OK ? htpy_ref_out(bridge->node, ref) : htpy_fail(err, "");
    htpy_leave(bridge);
    if (collects) {
        (void)PyGC_Enable();
    }
    return result;
}

PyObject *htpy_host(PyObject *module, PyObject *args)
{
    struct htpy_bridge *bridge;
    ht_entity_type type = {0};
    struct htpy_type *state;
    ht_err err = HT_EUNSUPPORTED;
    const char *why = "";

    (void)module;
    if (!PyArg_ParseTuple(args, "O&O&sO&III", htpy_to_bridge, &bridge, to_spec,
                          &type.actor, &type.actor.name, htpy_to_type, &state,
                          &type.version, &type.shards, &type.idle_ms) ||
        htpy_enter(bridge) == NULL) {
        return NULL;
    }
    type.state = &state->pb;
#ifdef HTPY_NO_STORE
    why = "the package was built with HARDTACK_STORE=no";
#else
    err = ht_entity_host(bridge->node, &type);
#endif
    htpy_leave(bridge);
    return err == HT_OK ? Py_NewRef(Py_None) : htpy_fail(err, why);
}

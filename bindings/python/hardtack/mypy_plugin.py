# SPDX-License-Identifier: Apache-2.0
"""A mypy plugin that type-checks calls through a proxy that was created from a class. Only mypy imports this module.

Type hints cannot express that a proxy has awaitable versions of another class's methods. The plugin therefore records the class in the
proxy's type argument, and gives each attribute of the proxy one of the types in checked.pyi.
"""

import functools
from collections.abc import Callable

from mypy import errorcodes, nodes, types
from mypy.plugin import AttributeContext, ClassDefContext, MethodContext, Plugin

from .schema import camel_case
from .service import HOOKS

SERVED = "hardtack.actors.Served"
CHECKED = "hardtack.checked"
METHOD_TYPES = {
    "hardtack.proxy.Proxy": "Method",
    "hardtack.blocking.Proxy": "BlockingMethod",
    "hardtack.jobs.Jobs": "Job",
    "hardtack.blocking.Jobs": "BlockingJob",
}
MAKERS = {"entity": "cls", "actor": "service", "group": "service", "queue": "cls"}  # the Node methods that return a proxy, and their class parameters
ANY = types.AnyType(types.TypeOfAny.special_form)


def _own_classes(info: nodes.TypeInfo) -> list[nodes.TypeInfo]:
    return [base for base in info.mro if base.module_name not in ("hardtack.actors", "builtins")]


def _note_descriptor(context: ClassDefContext) -> None:
    """Records in a class's metadata that it has the `service=` keyword, because mypy's cache keeps metadata but not keywords."""
    if "service" in context.cls.keywords:
        context.cls.info.metadata["hardtack"] = {"has_descriptor": True}


def _is_checkable(info: nodes.TypeInfo) -> bool:
    """Returns whether calls to this class can be checked. With `service=`, the methods come from a descriptor that mypy cannot see."""
    own = _own_classes(info)
    has_descriptor = any("hardtack" in base.metadata for base in own)
    return info.has_base(SERVED) and bool(own) and not has_descriptor and not info.fallback_to_any


def _made_proxy(parameter: str, context: MethodContext) -> types.Type:
    """Returns the type of a new proxy, with the actor or entity class as its type argument if calls to it can be checked."""
    proxy = types.get_proper_type(context.default_return_type)
    given = dict(zip(context.callee_arg_names, context.arg_types, strict=True))
    keywords = {name for names in context.arg_names for name in names}
    is_spread = any(kind.is_star() for kinds in context.arg_kinds for kind in kinds)
    if not isinstance(proxy, types.Instance) or proxy.type.fullname not in METHOD_TYPES or not given.get(parameter):
        return proxy
    # Leave the proxy unchecked if the arguments might override the service, or turn each result into a list (`all`).
    if is_spread or "all" in keywords or given.get("all") or (parameter == "cls" and "service" in keywords):
        return proxy
    cls = types.get_proper_type(given[parameter][0])
    if isinstance(cls, types.FunctionLike) and cls.is_type_obj() and _is_checkable(info := cls.type_object()):
        return proxy.copy_modified(args=[types.Instance(info, [ANY] * len(info.type_vars))])
    return proxy


def _find(info: nodes.TypeInfo, name: str) -> nodes.SymbolNode | None:
    """Looks up a public method of the class. A method named add_item is found both as "add_item" and as "AddItem"."""
    for base in _own_classes(info):
        for attribute, symbol in base.names.items():
            is_public = not attribute.startswith("_") and attribute not in HOOKS
            is_method = isinstance(symbol.node, nodes.Decorator | nodes.FuncBase)
            if is_public and is_method and camel_case(attribute) in (name, camel_case(name)):
                return symbol.node
    return None


def _arguments_of(function: nodes.FuncDef, signature: types.CallableType) -> list[types.Type]:
    """Returns the type arguments for a method type in checked.pyi: the parameters without self, the result and the stream item."""
    parameters = types.Parameters(signature.arg_types[1:], signature.arg_kinds[1:], signature.arg_names[1:])
    result = types.get_proper_type(signature.ret_type)
    if isinstance(result, types.Instance) and result.args:
        if result.type.fullname == "typing.Coroutine":
            return [parameters, result.args[-1], ANY]
        if function.is_generator or function.is_async_generator:
            return [parameters, ANY, result.args[0]]
    return [parameters, result, ANY]


class ProxyPlugin(Plugin):
    def get_additional_deps(self, file: nodes.MypyFile) -> list[tuple[int, str, int]]:
        return [(10, CHECKED, -1)] if file.fullname == "hardtack" else []

    def _class(self, fullname: str) -> nodes.TypeInfo | None:
        symbol = self.lookup_fully_qualified(fullname) if "." in fullname else None
        return symbol.node if symbol is not None and isinstance(symbol.node, nodes.TypeInfo) else None

    def get_base_class_hook(self, fullname: str) -> Callable[[ClassDefContext], None] | None:
        base = self._class(fullname)
        return _note_descriptor if base is not None and base.has_base(SERVED) else None

    def get_method_hook(self, fullname: str) -> Callable[[MethodContext], types.Type] | None:
        owner, _, name = fullname.rpartition(".")
        info = self._class(owner) if name in MAKERS else None
        if info is not None and (info.has_base("hardtack.node.Node") or info.has_base("hardtack.blocking.Node")):
            return functools.partial(_made_proxy, MAKERS[name])
        return None

    def get_attribute_hook(self, fullname: str) -> Callable[[AttributeContext], types.Type] | None:
        owner, _, name = fullname.rpartition(".")
        if owner in METHOD_TYPES and not name.startswith("_"):
            return functools.partial(self._method, METHOD_TYPES[owner], name)
        return None

    def _method(self, method_type: str, name: str, context: AttributeContext) -> types.Type:
        proxy = types.get_proper_type(context.type)
        served = types.get_proper_type(proxy.args[0]) if isinstance(proxy, types.Instance) and proxy.args else None
        if not isinstance(served, types.Instance) or not _is_checkable(served.type):
            return context.default_attr_type
        found = _find(served.type, name)
        if found is None:
            context.api.fail(f'"{served.type.name}" has no method "{name}"', context.context, code=errorcodes.ATTR_DEFINED)
        function = found.func if isinstance(found, nodes.Decorator) else found
        checked = self._class(f"{CHECKED}.{method_type}")
        if checked is None or not isinstance(function, nodes.FuncDef) or not isinstance(function.type, types.CallableType):
            return context.default_attr_type
        return types.Instance(checked, _arguments_of(function, function.type))


def plugin(version: str) -> type[Plugin]:
    return ProxyPlugin

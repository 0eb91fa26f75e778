/* SPDX-License-Identifier: Apache-2.0 */
/* libpq.h - loads libpq on first use, so that a program containing this code
 * can still run where libpq is not installed.  Once htp_libpq_load() has
 * succeeded, a file that includes this header can call libpq's functions by
 * their usual names.  The library is never unloaded.
 *
 * Thread: any. */
#ifndef HTP_LIBPQ_H
#define HTP_LIBPQ_H

#include <libpq-fe.h>

/* clang-format off */
#define HTP_LIBPQ_FUNCTIONS(X) \
    X(PQbackendPID) X(PQclear) X(PQconnectStartParams) \
    X(PQconnectdbParams) X(PQconninfo) X(PQconninfoFree) \
    X(PQconninfoParse) X(PQconsumeInput) X(PQenterPipelineMode) \
    X(PQerrorMessage) X(PQfinish) X(PQflush) \
    X(PQgetResult) X(PQgetisnull) X(PQgetlength) \
    X(PQgetvalue) X(PQhost) X(PQisBusy) \
    X(PQnfields) X(PQntuples) X(PQpipelineSync) \
    X(PQport) X(PQresultErrorField) X(PQresultErrorMessage) \
    X(PQresultStatus) X(PQsendPrepare) X(PQsendQueryParams) \
    X(PQsendQueryPrepared) X(PQsetNoticeReceiver) X(PQsetnonblocking) \
    X(PQsocket) X(PQsslStruct) X(PQstatus)
/* clang-format on */

extern struct htp_libpq {
#define HTP_POINTER(name) typeof(name) *name##_fn;
    HTP_LIBPQ_FUNCTIONS(HTP_POINTER)
#undef HTP_POINTER
    /* SSL_pending() from the copy of OpenSSL that libpq uses, which may differ
     * from ours.  NULL if libpq was built without OpenSSL. */
    int (*tls_pending)(const void *tls);
} htp_libpq;

/* Loads libpq on the first call.  Returns NULL on success, or an error
 * message. */
const char *htp_libpq_load(void);

#define PQbackendPID         htp_libpq.PQbackendPID_fn
#define PQclear              htp_libpq.PQclear_fn
#define PQconnectStartParams htp_libpq.PQconnectStartParams_fn
#define PQconnectdbParams    htp_libpq.PQconnectdbParams_fn
#define PQconninfo           htp_libpq.PQconninfo_fn
#define PQconninfoFree       htp_libpq.PQconninfoFree_fn
#define PQconninfoParse      htp_libpq.PQconninfoParse_fn
#define PQconsumeInput       htp_libpq.PQconsumeInput_fn
#define PQenterPipelineMode  htp_libpq.PQenterPipelineMode_fn
#define PQerrorMessage       htp_libpq.PQerrorMessage_fn
#define PQfinish             htp_libpq.PQfinish_fn
#define PQflush              htp_libpq.PQflush_fn
#define PQgetResult          htp_libpq.PQgetResult_fn
#define PQgetisnull          htp_libpq.PQgetisnull_fn
#define PQgetlength          htp_libpq.PQgetlength_fn
#define PQgetvalue           htp_libpq.PQgetvalue_fn
#define PQhost               htp_libpq.PQhost_fn
#define PQisBusy             htp_libpq.PQisBusy_fn
#define PQnfields            htp_libpq.PQnfields_fn
#define PQntuples            htp_libpq.PQntuples_fn
#define PQpipelineSync       htp_libpq.PQpipelineSync_fn
#define PQport               htp_libpq.PQport_fn
#define PQresultErrorField   htp_libpq.PQresultErrorField_fn
#define PQresultErrorMessage htp_libpq.PQresultErrorMessage_fn
#define PQresultStatus       htp_libpq.PQresultStatus_fn
#define PQsendPrepare        htp_libpq.PQsendPrepare_fn
#define PQsendQueryParams    htp_libpq.PQsendQueryParams_fn
#define PQsendQueryPrepared  htp_libpq.PQsendQueryPrepared_fn
#define PQsetNoticeReceiver  htp_libpq.PQsetNoticeReceiver_fn
#define PQsetnonblocking     htp_libpq.PQsetnonblocking_fn
#define PQsocket             htp_libpq.PQsocket_fn
#define PQsslStruct          htp_libpq.PQsslStruct_fn
#define PQstatus             htp_libpq.PQstatus_fn

#endif /* HTP_LIBPQ_H */

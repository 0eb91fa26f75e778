/* SPDX-License-Identifier: Apache-2.0 */
/* silence.h - the time after which a connection counts as lost.  Tests that
 * link libpq themselves include this, and cannot include session.h. */
#ifndef HTP_SILENCE_H
#define HTP_SILENCE_H

/* A server that is silent for so long has missed its own statement_timeout. */
#define HTP_SILENCE_MS   10000
#define HTP_SILENCE_TEXT "the server has not answered a statement for 10 s"

#endif /* HTP_SILENCE_H */

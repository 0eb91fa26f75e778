/* SPDX-License-Identifier: Apache-2.0 */
/* hardtack.h - includes the core API of Hardtack, a C library for Erlang-style
 * actors and clusters. */
#ifndef HARDTACK_H
#define HARDTACK_H

#include <hardtack/base.h>

#include <hardtack/actor.h>
#include <hardtack/args.h>
#include <hardtack/call.h>
#include <hardtack/follow.h>
#include <hardtack/inspect.h>
#include <hardtack/kind.h>
#include <hardtack/message.h>
#include <hardtack/metrics.h>
#include <hardtack/node.h>
#include <hardtack/pool.h>
#include <hardtack/program.h>
#include <hardtack/service.h>
#include <hardtack/term.h>
#include <hardtack/trace.h>
#include <hardtack/wait.h>

#endif /* HARDTACK_H */

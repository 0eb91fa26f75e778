// SPDX-License-Identifier: Apache-2.0
// `make javascript-types` writes this file from the JSDoc comments of protobuf.js.
/**
 * Encodes a message as a payload, for call(), cast() or the result of a handler.
 * @template {DescMessage} D
 * @param {D} schema @param {MessageInitShape<D>} init
 * @returns {object}
 */
export function pack<D extends DescMessage>(schema: D, init: MessageInitShape<D>): object;
/**
 * @template {{ methodKind: string, input: DescMessage, output: DescMessage }} M
 * @typedef {M["methodKind"] extends "server_streaming"
 *   ? (input?: MessageInitShape<M["input"]>, options?: StreamOptions) => AsyncIterableIterator<MessageShape<M["output"]>>
 *   : MessageShape<M["output"]>["$typeName"] extends "hardtack.None"
 *     ? (input?: MessageInitShape<M["input"]>, options?: CastOptions) => Promise<void>
 *     : (input?: MessageInitShape<M["input"]>, options?: CallOptions) => Promise<MessageShape<M["output"]>>} StubMethod
 */
/**
 * @template {DescService} S
 * @typedef {{ [K in keyof S["method"]]: StubMethod<S["method"][K]> }} Stub
 */
/**
 * Returns an object with one function for each method of a service.  A method that returns a stream
 * gives an async iterator, and one that returns hardtack.None is a cast.
 * @template {DescService} S
 * @param {Client} client It must have the codec `protobuf`.
 * @param {S} service @param {string} to The target of all calls.
 * @returns {Stub<S>}
 */
export function stub<S extends DescService>(client: Client, service: S, to: string): Stub<S>;
/** The value for the option `codec` of connect(). @type {Codec} */
export const protobuf: Codec;
export type StubMethod<M extends {
    methodKind: string;
    input: DescMessage;
    output: DescMessage;
}> = M["methodKind"] extends "server_streaming" ? (input?: MessageInitShape<M["input"]>, options?: StreamOptions) => AsyncIterableIterator<MessageShape<M["output"]>> : MessageShape<M["output"]>["$typeName"] extends "hardtack.None" ? (input?: MessageInitShape<M["input"]>, options?: CastOptions) => Promise<void> : (input?: MessageInitShape<M["input"]>, options?: CallOptions) => Promise<MessageShape<M["output"]>>;
export type Stub<S extends DescService> = { [K in keyof S["method"]]: StubMethod<S["method"][K]>; };
import type { DescMessage } from "@bufbuild/protobuf";
import type { MessageInitShape } from "@bufbuild/protobuf";
import type { DescService } from "@bufbuild/protobuf";
import type { Client } from "./hardtack.js";
import type { Codec } from "./hardtack.js";
import type { StreamOptions } from "./hardtack.js";
import type { MessageShape } from "@bufbuild/protobuf";
import type { CastOptions } from "./hardtack.js";
import type { CallOptions } from "./hardtack.js";

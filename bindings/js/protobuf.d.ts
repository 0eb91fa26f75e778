// SPDX-License-Identifier: Apache-2.0
// `make javascript-types` writes this file from the JSDoc comments of protobuf.js.
import type { DescMessage, DescService, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import type { CallOptions, CastOptions, Client, Codec, StreamOptions } from "./hardtack.js";
/** The value for the option `codec` of connect(). @type {Codec} */
export declare const protobuf: Codec;
/**
 * Encodes a message as a payload, for call(), cast() or the result of a handler.
 * @template {DescMessage} D
 * @param {D} schema @param {MessageInitShape<D>} init
 * @returns {object}
 */
export declare function pack<D extends DescMessage>(schema: D, init: MessageInitShape<D>): object;
export type StubMethod<M extends {
    methodKind: string;
    input: DescMessage;
    output: DescMessage;
}> = M["methodKind"] extends "server_streaming" ? (input?: MessageInitShape<M["input"]>, options?: StreamOptions) => AsyncIterableIterator<MessageShape<M["output"]>> : MessageShape<M["output"]>["$typeName"] extends "hardtack.None" ? (input?: MessageInitShape<M["input"]>, options?: CastOptions) => Promise<void> : (input?: MessageInitShape<M["input"]>, options?: CallOptions) => Promise<MessageShape<M["output"]>>;
export type Stub<S extends DescService> = {
    [K in keyof S["method"]]: StubMethod<S["method"][K]>;
};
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
export declare function stub<S extends DescService>(client: Client, service: S, to: string): Stub<S>;

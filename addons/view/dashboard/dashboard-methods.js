// SPDX-License-Identifier: Apache-2.0
// Reads the methods that the user may call from the gateway's OpenAPI document, and makes a skeleton
// of each request.  The gateway writes that document for the user's token, so the form needs no
// rules of its own.  This file does not touch the page.

/**
 * @typedef {{ $ref?: string, type?: string, format?: string, enum?: string[], anyOf?: Schema[],
 *   properties?: Record<string, Schema>, items?: Schema, dependentSchemas?: Record<string, Schema> }} Schema
 * @typedef {{ name: string, kind: string, schema?: Schema }} Method
 * @typedef {{ targets: Map<string, Method[]>, schemas: Record<string, Schema> }} Catalog
 *   A target that ends with the mark ANY_ID stands for all targets that begin like it.
 */

export const ANY_ID = "{id}";
/** Types that use each other several times would make a skeleton of exponential size. */
const MESSAGES_MAX = 100;
/** Empty JSON is not a value of this type, so a skeleton leaves it out. */
const LEFT_OUT = /^google\.protobuf\.Any\b/;

/** @param {any} document @returns {Catalog} */
export function readCatalog(document) {
  /** @type {Catalog["targets"]} */
  const targets = new Map();
  const streams = document["x-streams"] ?? {};
  for (const [path, { post }] of Object.entries({ ...document.paths, ...streams })) {
    const [, verb, encoded, name] = /^\/(call|cast)\/(.+)\/([^/]+)$/.exec(path) ?? [];
    if (!verb) continue;
    const kind = path in streams ? "stream" : verb;
    const target = decodeURIComponent(encoded);
    const method = { name: decodeURIComponent(name), kind, schema: post.requestBody?.content["application/json"].schema };
    targets.set(target, [...targets.get(target) ?? [], method]);
  }
  return { targets, schemas: document.components?.schemas ?? {} };
}

/** Returns the methods of a target, which several rules may allow. @param {Catalog} catalog @param {string} target */
export function methodsOf(catalog, target) {
  const all = [...catalog.targets].flatMap(([name, methods]) =>
    (name === target || (name.endsWith(ANY_ID) && target.startsWith(name.slice(0, -ANY_ID.length))) ? methods : []));
  return [...new Map(all.map((method) => [method.name, method])).values()];
}

/** Returns the name of the type that a schema refers to, or "". @param {Schema} [schema] */
export const typeName = (schema) => schema?.$ref?.split("/").at(-1) ?? "";

/**
 * Returns a request with the default value in each field.  A list of messages has one item, to show
 * its fields.  Of a oneof only the first field is set, and a type is not repeated inside itself.
 * @param {Catalog} catalog @param {Schema} [request] @returns {unknown}
 */
export function skeleton(catalog, request) {
  let left = MESSAGES_MAX;

  /** @param {Schema} schema @param {string[]} outer The types around it. @returns {unknown} */
  function value(schema, outer) {
    const name = typeName(schema);
    if (name) return outer.includes(name) || LEFT_OUT.test(name) ? undefined : value(catalog.schemas[name] ?? {}, [...outer, name]);
    if (schema.anyOf) return value(schema.anyOf[0], outer);
    if (schema.enum) return schema.enum[0];
    switch (schema.type) {
      case "object": return left-- > 0 ? message(schema, outer) : undefined;
      case "array": return [value(schema.items ?? {}, outer)].filter((item) => typeof item === "object");
      case "string": return schema.format?.endsWith("int64") ? "0" : "";
      case "boolean": return false;
      case "integer": case "number": return 0;
      default: return undefined;
    }
  }

  /** @param {Schema} schema @param {string[]} outer */
  function message(schema, outer) {
    const rivals = Object.values(schema.dependentSchemas ?? {}).flatMap((others) => Object.keys(others.properties ?? {}));
    return Object.fromEntries(Object.entries(schema.properties ?? {}).filter(([name]) => !rivals.includes(name))
      .map(([name, field]) => [name, value(field, outer)]).filter(([, made]) => made !== undefined));
  }

  return request ? value(request, []) ?? {} : {};
}

/**
 * Parses the JSON of a request.  An integer that JavaScript would round becomes a string, which the
 * gateway reads exactly.
 * @param {string} text @returns {unknown}
 */
export function parseRequest(text) {
  JSON.parse(text); // An error must name a position in the user's own text.
  return JSON.parse(text.replace(/"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g,
    (token) => (/^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token)) ? `"${token}"` : token)));
}

// SPDX-License-Identifier: Apache-2.0
// The protobuf encoding and typed stubs.
import assert from "node:assert/strict";
import { failure, hanging, next, online, range, times } from "./bench.js";

let loading;
const typed = (bench) => loading ??= bench.typed();

export default {
  async "protobuf: stubs call, cast and stream, and name a wrong field"(bench) {
    const { protobuf, stub, Device, Lab, Primes } = await typed(bench);
    const node = await bench.gateway();
    const ht = bench.client(node, { codec: protobuf });
    const lamp = stub(ht, Device, "device/lamp");
    assert.equal(await lamp.touch(), undefined);
    const shadow = await lamp.desire({ values: { power: "on" } });
    assert.deepEqual([shadow.values, shadow.changeCount], [{ power: "on" }, 2n]);
    const primes = [];
    for await (const prime of stub(ht, Primes, "primes").list({ below: 1e9 })) if (primes.push(prime.value) === 3) break;
    assert.deepEqual(primes, [2n, 3n, 5n]);
    for (const [reason, call] of [
      [/lab.Properties has no field "value"/, lamp.desire({ value: {} })],
      [/lab.Reading.key must be a string/, lamp.read({ key: 1 })],
      [/values must be a plain object/, lamp.desire({ values: [] })],
      [/lab.Job.times/, stub(ht, Lab, "lab").count({ times: -1 })],
      [/for the service Primes, but the receiver serves lab.Lab/, stub(ht, Primes, "lab").count({})],
      [/codec: protobuf/, stub(bench.client(node), Device, "device/lamp").read()],
    ].map(([expected, promise]) => [expected, failure(promise)])) {
      const error = await call;
      assert.match(error.reason, reason);
      assert.deepEqual([error.code, error.maybeDone], ["HT_EARGS", false]);
    }
    assert.throws(() => stub(ht, "Device", "device/lamp"), /must be a service/);
  },

  async "protobuf: resume, cancel, tokens, events and handlers work as with JSON"(bench) {
    const { protobuf, stub, fromBinary, Lab, CountsSchema } = await typed(bench);
    const cable = await bench.cable(await bench.gateway("a", { open: "" }));
    cable.budgets = () => [1500, Infinity];
    const token = await bench.token();
    const ht = bench.client(cable, { codec: protobuf, token });
    const lab = stub(ht, Lab, "lab");
    await online(ht);
    assert.deepEqual(await times(100, async () => (await lab.count()).count), range(100));
    assert.ok(cable.cuts > 0);
    const stop = new AbortController();
    const call = failure(lab.hang({}, { signal: stop.signal }));
    await hanging(ht, 1);
    stop.abort();
    await call;
    await hanging(ht, 0);
    const events = ht.subscribe("group:fleet");
    await next(events);
    await lab.publish({ times: 1 });
    assert.equal(fromBinary(CountsSchema, (await next(events)).payload).count, 1);
    ht.handle("Confirm", ({ price }) => `${price} is fine`);
    assert.equal((await lab.ask({ node: ht.status.node, client: ht.status.client, method: "Confirm", json: '{"price": 3}' })).value, "3 is fine");
    assert.deepEqual(await ht.call("calculator", "Div", { a: 1, b: 2 }), { value: 0.5 });
  },

  async "protobuf: the codec's numbers are those of gateway.proto"(bench) {
    const { protobuf, create, toBinary, MessageSchema, TypeSchema, ScalarType } = await typed(bench);
    const decoded = (init) => protobuf.decode(toBinary(MessageSchema, create(MessageSchema, init)));
    for (const { name, number } of TypeSchema.values) assert.equal(decoded({ type: number }).type, name.toLowerCase());
    const unused = ["type", "not_resumed", "queued", "limit"];
    for (const field of MessageSchema.fields.filter(({ name, oneof }) => !oneof && !unused.includes(name))) {
      const value = field.fieldKind === "list" ? ["x"] : { [ScalarType.STRING]: "x", [ScalarType.BOOL]: true }[field.scalar] ?? 1;
      assert.equal(String(decoded({ [field.localName]: value })[field.name]), String(value === true ? 1 : value), field.name);
    }
  },
};

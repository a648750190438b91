import fc from "fast-check";
import { expect, it } from "vitest";
import { layerKeys } from "../../../../src/handlers/map/map-keys.ts";
import { metadataChange } from "../../../../src/log/decide-metadata.ts";
import { createCommand, defaultSettings } from "../../../../src/log/state.ts";
import { type MetadataPut, metadataBatch } from "../../../../src/log/state-machine/metadata-batch.ts";
import { schema } from "../../../../src/log/state-machine/schema.ts";
import { invariant, toIndex } from "../../../../src/raft/types.ts";
import { AFTER_KEYS } from "../../../../src/store/map/keys.ts";
import { Machine } from "../../../support/log/state-machine/machine.ts";

const names = ["a", "b"];

const put = fc.record({
  name: fc.constantFrom(...names),
  key: fc.constantFrom("h:h state", "h:h result 1", "h:h result 2"),
  value: fc.uint8Array(),
  due: fc.constantFrom(null, "soon", "later"),
});

function withLogs(): Machine {
  const machine = new Machine();
  for (const name of names) machine.run(createCommand(name, { settings: { ...defaultSettings, ttlS: 9 } }));
  return machine;
}

function proposeAlone(machine: Machine, { name, key, value, due }: MetadataPut): void {
  const { view } = machine;
  const incarnation = view.incarnation(name);
  invariant(incarnation !== null, "the log is missing");
  const entry = metadataChange({ incarnation, tail: view.tail(incarnation.id), view, now: 0 }, key, value);
  machine.propose({ ...entry, ...(due !== null && { due }) });
}

/** The whole map, apart from versions, and from the order of keys that are due at the same time. */
function contentsOf({ map }: Machine): readonly string[] {
  const families = Array.from(schema.names().values(map), (log) => schema.metadata(log));
  const items = Array.from(map.scan("", AFTER_KEYS), ([key, value]) => {
    const change = { kind: "put", key, value } as const;
    const [metadata] = families.flatMap((family) => family.decode(change)?.[1] ?? []);
    if (metadata) return [key, metadata.value, metadata.timestamp];
    const [due, target] = schema.due().decode(change) ?? [];
    return due ? [due.split(" ")[0], target] : [key, value];
  });
  return items.map((item) => JSON.stringify(item)).sort();
}

it("a batch leaves the same values, usage and due keys as an entry for each put", () => {
  const agrees = fc.property(fc.array(fc.array(put), { maxLength: 4 }), (batches) => {
    const [batched, single] = [withLogs(), withLogs()];
    for (const puts of batches) {
      batched.lastIndex = toIndex(batched.lastIndex + 1);
      for (const change of metadataBatch(puts, batched.lastIndex, batched.view, layerKeys))
        batched.map.apply(change);
      for (const one of puts) proposeAlone(single, one);
      expect(contentsOf(batched)).toEqual(contentsOf(single));
    }
  });
  fc.assert(agrees);
});

it("each key is in the index by due time just once, and only if its last put says so", () => {
  const isIndexed = fc.property(fc.array(put), (puts) => {
    const machine = withLogs();
    for (const one of puts) proposeAlone(machine, one);
    const lastPuts = new Map(puts.map((one) => [`${one.name} ${one.key}`, one]));
    const expected = [...lastPuts.values()].flatMap(({ key, due }) => (due === null ? [] : `${due} ${key}`));
    const indexed = Array.from(
      schema.due().scan(machine.map),
      ([id, { key }]) => `${id.split(" ")[0]} ${key}`,
    );
    expect(indexed.sort()).toEqual(expected.sort());
  });
  fc.assert(isIndexed);
});

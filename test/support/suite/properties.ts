import fc from "fast-check";

const seed = Number(process.env.PROPERTY_SEED ?? 1);
if (!Number.isSafeInteger(seed)) throw new Error("PROPERTY_SEED must be a whole number.");

fc.configureGlobal({
  // Only the nightly run draws new inputs, so a commit cannot fail by chance.
  seed,
  // Without this, an array or a string has about ten items at most, whatever its `maxLength` allows.
  defaultSizeToMaxWhenMaxSpecified: true,
});

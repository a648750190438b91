/**
 * The version of the code that got these bindings: when it was uploaded, in ms since the epoch, or 0 if that
 * is unknown (decision 48). A Worker can only have one `version_metadata` binding, and the application may
 * have named it. So it is recognized by its shape.
 */
export function codeVersionOf(env: object): number {
  const metadata = Object.values(env).find(isVersionMetadata);
  return metadata === undefined ? 0 : Date.parse(metadata.timestamp) || 0;
}

/**
 * Whether a binding is Cloudflare's version metadata. A service binding seems to have every property, so
 * their types must be checked too.
 */
export function isVersionMetadata(
  binding: Partial<WorkerVersionMetadata> | null,
): binding is WorkerVersionMetadata {
  return typeof binding?.timestamp === "string" && typeof binding.id === "string" && "tag" in binding;
}

/**
 * What the handler copies of a record: its first word, which is unique. Each copy is an append, so to save time it takes only the first
 * record of each writer's batch, and the last record of the log. Null for all others.
 */
export const copyOf = (text: string): string | null => /^\S+\.0?(?= )/.exec(text)?.[0] ?? null;

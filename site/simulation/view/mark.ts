import type { Mail } from "../world/mail.ts";
import { textOf } from "../world/records.ts";

/** Whether mail brings nothing new: heartbeats and their answers. `committed` counts the entries that are committed. */
export function isRoutine(mail: Mail, committed: number): boolean {
  if (mail.type === "AppendEntries") return mail.entries.length === 0;
  return mail.type === "AppendEntriesAccepted" && mail.matchIndex <= committed;
}

/** What stands on a message in the picture. Empty: it is drawn as a dot. */
export function labelOf(mail: Mail, committed: number): string {
  if (isRoutine(mail, committed)) return "";
  switch (mail.type) {
    case "Append":
      return mail.text;
    case "Reply":
      return { appended: "✓", "not-leader": "not me", superseded: "gone" }[mail.reply.kind];
    case "AppendEntries":
      return mail.entries.map((entry) => textOf(entry) ?? "–").join("");
    case "AppendEntriesAccepted":
      return "✓";
    case "PreVote":
      return "would you?";
    case "RequestVote":
      return "vote?";
    case "PreVoteResponse":
    case "RequestVoteResponse":
      return mail.granted ? "yes" : "no";
    default:
      return "no";
  }
}

import type { NodeId } from "../../../src/raft/types.ts";
import type { Action } from "../world/action.ts";
import { CLIENT } from "../world/mail.ts";
import { placeOf } from "./places.ts";

interface LinkLineProps {
  readonly a: NodeId;
  readonly b: NodeId;
  readonly size: number;
  readonly isCut: boolean;
  readonly act: (action: Action) => void;
}

/** A link between two places. A click, Enter or the space bar cuts it, or lets it work again. */
export function LinkLine({ a, b, size, isCut, act }: LinkLineProps) {
  const [from, to] = [placeOf(a, size), placeOf(b, size)];
  const ends = { x1: from.x, y1: from.y, x2: to.x, y2: to.y };
  const name = `Link between ${a === CLIENT ? "the client" : `node ${a}`} and node ${b}`;
  const toggle = (): void => act({ kind: isCut ? "heal" : "cut", between: [a], and: [b] });
  const onKey = (event: KeyboardEvent): void => {
    if (event.key !== "Enter" && event.key !== " ") return;
    event.preventDefault();
    toggle();
  };
  // `tabindex`, because in a picture the names of attributes depend on the case.
  return (
    <g
      class={isCut ? "link cut" : "link"}
      role="switch"
      tabindex={0}
      aria-checked={!isCut}
      aria-label={name}
      onClick={toggle}
      onKeyDown={onKey}
    >
      <title>{isCut ? "Let this link work again" : "Cut this link"}</title>
      <line class="touch" {...ends} />
      <line {...ends} />
    </g>
  );
}

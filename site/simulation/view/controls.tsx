import type { Player } from "./use-player.ts";

const speeds = [
  [0.3, "slow"],
  [1, "normal"],
  [3, "fast"],
] as const;

/** The clock of the world: it can be set back, stepped, and slowed. */
export function Controls({ player }: { readonly player: Player }) {
  const { film, speed, setSpeed, seek, step } = player;
  return (
    <div class="row controls">
      <input
        type="range"
        class="grow"
        aria-label="Time, ms"
        min={0}
        max={Math.ceil(film.end)}
        value={Math.round(film.now)}
        onInput={({ currentTarget }) => seek(Number(currentTarget.value))}
      />
      <span class="soft time">{Math.round(film.now)} ms</span>
      <button type="button" onClick={step}>
        Step
      </button>
      <select
        aria-label="Speed"
        value={speed}
        onChange={({ currentTarget }) => setSpeed(Number(currentTarget.value))}
      >
        {speeds.map(([value, name]) => (
          <option key={name} value={value}>
            {name}
          </option>
        ))}
      </select>
    </div>
  );
}

/** Something that happens at a time. */
interface Task {
  readonly at: number;
  readonly run: () => void;
}

/** The clock of the simulated world, in ms. Time passes only from one event to the next, so a run can be repeated. */
export class Agenda {
  now = 0;
  /** In the order in which they happen. */
  readonly #tasks: Task[] = [];

  /** Lets `run` happen after `ms`, and after all that is already planned for then. Gives a way to cancel it. */
  after(ms: number, run: () => void): () => void {
    const task = { at: this.now + ms, run };
    const later = this.#tasks.findIndex(({ at }) => at > task.at);
    this.#tasks.splice(later === -1 ? this.#tasks.length : later, 0, task);
    return () => {
      const place = this.#tasks.indexOf(task);
      if (place !== -1) this.#tasks.splice(place, 1);
    };
  }

  /** When the next event is due. */
  get nextAt(): number {
    return this.#tasks[0]?.at ?? Number.POSITIVE_INFINITY;
  }

  /** Goes on to the next event. */
  step(): void {
    const task = this.#tasks.shift();
    if (task === undefined) return;
    this.now = task.at;
    task.run();
  }
}

/** The public types that say when a timer fires. */

import type { Duration } from "../../client/options.ts";

/** When an emitted record is appended: after a `delay` or `at` a time, up to a year ahead. */
export type EmitOptions =
  | {
      /**
       * Milliseconds, or a string such as `"1d"`. It counts from the commit of the handler's position. A
       * negative delay is due at once.
       */
      readonly delay: Duration;
      readonly at?: never;
    }
  | {
      /**
       * A date, or ms since the epoch. A time in the past is due at once. One before 1971 is refused,
       * because it is probably in seconds.
       */
      readonly at: Date | number;
      readonly delay?: never;
    };

/** When a named timer fires: once, like the timer of `emit`, or repeatedly. */
export type TimerSchedule =
  | (EmitOptions & { readonly every?: never; readonly cron?: never })
  | {
      /**
       * An interval from a second to a year: milliseconds, or a string such as `"30d"`. It counts from the
       * `timestamp` of the record that sets the timer, and does not drift. If that record is a retried dead
       * letter, the ticks before the retry are left out.
       *
       * If the clock leaps ahead and comes back, a series goes on with the ticks that it had skipped, so
       * `scheduledAt` goes back too. A series that began during the leap waits, and is reported as overdue.
       */
      readonly every: Duration;
      readonly cron?: never;
    }
  | {
      /**
       * A cron pattern in UTC: minute, hour, day of the month, month, and weekday by name (`SUN` to `SAT`).
       * `L` is the last day of a month. It starts, and handles a leap of the clock, as `every` does.
       * @example "0 9 * * MON-FRI"
       */
      readonly cron: string;
      readonly every?: never;
    };

/** A natural number as a part of a key, so that keys sort by it. */
export const sortableNumber = (number: number): string => String(Math.ceil(number)).padStart(16, "0");

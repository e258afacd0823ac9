/** An option that is `undefined` counts as absent. */

/** Like `Partial`, but accepts `undefined` also under `exactOptionalPropertyTypes`. */
export type Optional<T> = { [Name in keyof T]?: T[Name] | undefined }

/** Returns a copy without the options that are `undefined`, which can be spread over defaults. */
export function omitUndefined<T extends object>(options: T): T {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)) as T
}

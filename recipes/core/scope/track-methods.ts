/** Declares the methods of a recipe whose calls `close()` waits for. */

import type { RunningWork } from './running-work.js'

type AsyncMethod = (...args: never[]) => Promise<unknown>
type AsyncMethodName<T> = { [K in keyof T]: T[K] extends AsyncMethod ? K : never }[keyof T]

/**
 * Tracks every call to these methods, which must wait only for the cluster. Call it in a static block,
 * unless the class has private static members: the compiler then leaves its name undefined there.
 */
export function trackMethods<T>(
  prototype: T,
  getWork: (recipe: T) => RunningWork,
  names: readonly AsyncMethodName<T>[],
): void {
  for (const name of names) {
    const method = prototype[name] as AsyncMethod
    function tracked(this: T, ...args: never[]) {
      return getWork(this).track(method.apply(this, args))
    }
    Object.defineProperty(tracked, 'name', { value: name })
    Object.defineProperty(prototype, name, { value: tracked })
  }
}

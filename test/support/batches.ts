/** Repeats an action with limited concurrency. */

/** Runs an action `count` times, up to 100 at once. */
export async function runInBatches(
  count: number,
  run: (i: number) => Promise<unknown>,
): Promise<void> {
  for (let from = 0; from < count; from += 100)
    await Promise.all(Array.from({ length: Math.min(100, count - from) }, (_, i) => run(from + i)))
}

/** Measures the longest delay of the event loop in the last minute. Reading it resets nothing. */

const SAMPLE_INTERVAL_MS = 20
const BUCKET_MS = 10_000
/** With the current one, a delay is reported for 60 to 70 s. */
const BUCKET_COUNT = 7

/** Starts measuring, until the process ends. Returns a function that reads the maximum in ms. */
export function monitorEventLoopLag(): () => number {
  const maxima = [0]
  let sampledAtMs = performance.now()
  let bucketEndMs = sampledAtMs + BUCKET_MS
  setInterval(() => {
    const nowMs = performance.now()
    if (nowMs >= bucketEndMs) {
      bucketEndMs = nowMs + BUCKET_MS
      if (maxima.unshift(0) > BUCKET_COUNT) maxima.pop()
    }
    maxima[0] = Math.max(maxima[0]!, nowMs - sampledAtMs - SAMPLE_INTERVAL_MS)
    sampledAtMs = nowMs
  }, SAMPLE_INTERVAL_MS).unref()
  return () => Math.max(...maxima)
}

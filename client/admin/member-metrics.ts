/** Picks values from the Prometheus text that a member serves at `/metrics`. */

const SAMPLE = /^([a-zA-Z_:][\w:]*)(?:\{.*\})? (\S+)/gm

/** Returns the sum of each named metric over its labels. A metric without samples is left out. */
export function sumMetrics<Name extends string>(text: string, names: readonly Name[]) {
  const sums = new Map<string, number>()
  for (const [, name, value] of text.matchAll(SAMPLE))
    if (names.includes(name as Name))
      sums.set(name!, (sums.get(name!) ?? 0) + Number(value!.replace('Inf', 'Infinity')))
  return Object.fromEntries(sums) as Partial<Record<Name, number>>
}

/** Returns the label of the metric `conclave_version`, if the member has it. */
export function findConclaveVersion(text: string): string | undefined {
  return /^conclave_version\{version="([^"]*)"\}/m.exec(text)?.[1]
}

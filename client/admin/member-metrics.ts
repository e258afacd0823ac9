/** Picks values from the Prometheus text that a member serves at `/metrics`. */

const SAMPLE = /^([a-zA-Z_:][\w:]*)(\{.*\})? (\S+)/gm
const LABEL = /[{,](\w+)="((?:[^"\\]|\\.)*)"/g

/** One line of the text. */
export interface Sample {
  readonly name: string
  readonly labels: Readonly<Record<string, string>>
  readonly value: number
}

/** Returns the samples of the named metrics. */
export function parseSamples(text: string, names: readonly string[]): Sample[] {
  const samples: Sample[] = []
  for (const [, name, labels = '', value] of text.matchAll(SAMPLE))
    if (names.includes(name!))
      samples.push({
        name: name!,
        labels: Object.fromEntries(
          [...labels.matchAll(LABEL)].map(([, key, text]) => [key, unescapeLabel(text!)]),
        ),
        value: Number(value!.replace('Inf', 'Infinity')),
      })
  return samples
}

function unescapeLabel(text: string): string {
  return text.replace(/\\(.)/g, (_, char: string) => (char === 'n' ? '\n' : char))
}

/** Returns the sum of each named metric over its labels. A metric without samples is left out. */
export function sumMetrics<Name extends string>(text: string, names: readonly Name[]) {
  const sums = new Map<string, number>()
  for (const { name, value } of parseSamples(text, names))
    sums.set(name, (sums.get(name) ?? 0) + value)
  return Object.fromEntries(sums) as Partial<Record<Name, number>>
}

/** Returns the label of the metric `conclave_version`, if the member has it. */
export function findConclaveVersion(text: string): string | undefined {
  return /^conclave_version\{version="([^"]*)"\}/m.exec(text)?.[1]
}

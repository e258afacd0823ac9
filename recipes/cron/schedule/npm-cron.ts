/** Translates the expressions of the npm package `cron`, which `@nestjs/schedule` uses, to ours. */

const NICKNAMES: Readonly<Record<string, string>> = {
  '@secondly': '* * * * * *',
  '@weekdays': '0 0 * * mon-fri',
  '@weekends': '0 0 * * sat,sun',
}

/** Lowest and highest value of each field, from the second to the day of the week. */
const BOUNDS = [
  [0, 59],
  [0, 59],
  [0, 23],
  [1, 31],
  [1, 12],
  [0, 7],
] as const
const [HOUR, DAY_OF_MONTH, DAY_OF_WEEK] = [2, 3, 5]
const WEEKDAYS = ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat']

/**
 * Returns the `unix` expression for the same times. In the package, a field is restricted
 * if it lacks a value, however it is written, and a step may exceed its field. Fields in a syntax
 * that only we accept stay as they are.
 *
 * @param expression a nickname, or fields separated by single spaces.
 */
export function translateNpmCron(expression: string): string {
  const fields = (NICKNAMES[expression.toLowerCase()] ?? expression).split(' ')
  if (fields.length !== 5 && fields.length !== 6) return expression
  const translated = fields.map((text, i) => {
    const field = i + BOUNDS.length - fields.length
    const values = listValues(text, field)
    if (values === undefined) return text
    const [min, max] = BOUNDS[field]!
    const size = field === DAY_OF_WEEK ? WEEKDAYS.length : max - min + 1
    if (values.length === size) return '*'
    const steps = [...text.matchAll(/\/(\d+)/g)].map(([, step]) => Number(step))
    if (steps.some((step) => step > size || field === DAY_OF_WEEK)) return values.join(',')
    if (field === DAY_OF_MONTH) return text.replace(/^\*/, '1-31')
    // For daylight saving time, hours that begin with `*` are an interval.
    return field === HOUR ? text.replace(/^0-23\//, '*/') : text
  })
  return translated.join(' ')
}

/** Returns the distinct values of a field; undefined if it is not a list of ranges with steps. */
function listValues(text: string, field: number): number[] | undefined {
  const [min, max] = BOUNDS[field]!
  const isWeek = field === DAY_OF_WEEK
  const numeric = text.replace(/[a-z]+/gi, (name) =>
    isWeek && WEEKDAYS.includes(name.toLowerCase())
      ? `${WEEKDAYS.indexOf(name.toLowerCase())}`
      : name,
  )
  const values = new Set<number>()
  for (const part of numeric.replaceAll('*', `${min}-${max}`).split(',')) {
    const [, first, last, step] = /^(\d+)(?:-(\d+))?(?:\/(0*[1-9]\d*))?$/.exec(part) ?? []
    const [from, to] = [Number(first), Number(last ?? (step === undefined ? first : max))]
    if (!(min <= from && from <= to && to <= max)) return undefined
    for (let value = from; value <= to; value += Number(step ?? 1))
      values.add(isWeek ? value % WEEKDAYS.length : value)
  }
  return [...values].sort((a, b) => a - b)
}

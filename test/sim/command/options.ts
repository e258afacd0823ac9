/**
 * Parses the command line of `npm run sim`.
 *
 * The flags determine the command: `--shrink`, `--print-plan`, `--seed` or `--plan` for a single
 * run, or `--canary`, in this order of precedence. Without any of them, it runs a batch of seeds.
 */

import { availableParallelism } from 'node:os'
import {
  type Values as FlagValues,
  parseFlags,
  positiveNumber,
  UsageError,
  wholeNumber,
} from '../../support/command-line.js'
import { WORKLOAD_PLANS, type WorkloadName } from '../plans/workload-plans.js'

/** The value of `--workload`. Undefined stands for the ordinary plans. */
export type Workload = WorkloadName | undefined

/** A seed, or a file with a plan. */
export type Subject =
  { readonly seed: number; readonly workload?: Workload } | { readonly file: string }

/** Limits for the commands that execute many runs. */
export interface ExecutionLimits {
  /** Number of processes. Default: number of CPU cores. */
  readonly jobs: number
  /** No run starts after this time. Undefined if the option is not set. */
  readonly minutes: number | undefined
}

/** Runs the seeds `from`, `from + 1`, and so on. */
export interface BatchCommand extends ExecutionLimits {
  readonly kind: 'batch'
  readonly workload?: Workload
  readonly from: number
  readonly seeds: number
  /** Path of the JSON report. */
  readonly json: string | undefined
}

/** A single seed or stored plan. */
export interface OneCommand {
  readonly kind: 'one'
  readonly subject: Subject
  /** Whether to print the event log during the run. */
  readonly trace: boolean
  /** Name of the canary to insert. */
  readonly canary: string | undefined
}

/** A parsed command. */
export type Command =
  | BatchCommand
  | OneCommand
  | { readonly kind: 'print-plan'; readonly subject: Subject }
  | (ExecutionLimits & { readonly kind: 'shrink'; readonly subject: Subject })
  | (ExecutionLimits & {
      readonly kind: 'canary'
      readonly workload?: Workload
      /** Name of a canary, or `all`. */
      readonly name: string
      readonly from: number
      /** Maximum number of seeds for each canary. Default: `seedsMax` of the canary. */
      readonly seeds: number | undefined
    })
  | { readonly kind: 'help' }

/** Output of `--help`. */
export const USAGE = `npm run sim -- [options]

  --seeds N --from S     run N seeds, starting at S (default: 100, starting at 1);
                         every tenth seed runs twice
    --jobs J             number of processes (default: ${availableParallelism()})
    --minutes M          start no new seeds after M minutes
    --json FILE          also write the report as JSON

  --seed S [--trace]     run one seed; --trace prints its event log
  --plan FILE [--trace]  run a stored plan
    --canary NAME        insert this known bug
    --print-plan         print the plan instead of running it

  --shrink SEED|FILE     reduce a plan that fails and store it in test/sim/seeds/;
                         stops after --minutes (default: 10)

  --canary NAME|all      insert a known bug and run seeds until one finds it;
                         --seeds and --minutes limit the search for each bug
  --workload queue       with any of these: draw short plans in which services share a queue;
                         --canary all then inserts only the bugs of the queue
  --workload stalls      the same for coordinators with slow callbacks and blocked event loops
  --workload discovery   the same for callers whose links to instances and to the store fail
  --workload shards      the same for up to 50 instances that share a set of shards
`

const FLAGS = {
  seeds: { type: 'string' },
  from: { type: 'string' },
  jobs: { type: 'string' },
  minutes: { type: 'string' },
  json: { type: 'string' },
  seed: { type: 'string' },
  trace: { type: 'boolean', default: false },
  plan: { type: 'string' },
  'print-plan': { type: 'boolean', default: false },
  shrink: { type: 'string' },
  canary: { type: 'string' },
  workload: { type: 'string' },
  help: { type: 'boolean', short: 'h', default: false },
} as const

/** Flags of each command. Other flags are usage errors. */
const FLAGS_BY_COMMAND: Readonly<Record<Command['kind'], readonly string[]>> = {
  help: Object.keys(FLAGS),
  batch: ['workload', 'seeds', 'from', 'jobs', 'minutes', 'json'],
  one: ['workload', 'seed', 'plan', 'trace', 'canary'],
  'print-plan': ['workload', 'print-plan', 'seed', 'plan'],
  shrink: ['workload', 'shrink', 'jobs', 'minutes'],
  canary: ['workload', 'canary', 'seeds', 'from', 'jobs', 'minutes'],
}

const SEEDS_DEFAULT = 100

/**
 * Parses the arguments after the program's name.
 *
 * @throws UsageError if a flag is unknown, does not apply to the command, or has an invalid value.
 */
export function readOptions(argv: readonly string[]): Command {
  const values = parseFlags(argv, FLAGS)
  const kind = kindOf(values)
  for (const flag of Object.keys(FLAGS))
    if (isGiven(values, flag) && !FLAGS_BY_COMMAND[kind].includes(flag))
      throw new UsageError(`--${flag} does not apply to this command; see --help`)
  const limits: ExecutionLimits = {
    jobs: wholeNumber('jobs', values.jobs, availableParallelism(), 1),
    minutes: values.minutes === undefined ? undefined : positiveNumber('minutes', values.minutes),
  }
  const from = wholeNumber('from', values.from, 1)
  const workload = values.workload as Workload
  if (workload !== undefined && !Object.hasOwn(WORKLOAD_PLANS, workload))
    throw new UsageError(`--workload must be queue, stalls, discovery or shards, not "${workload}"`)
  const withWorkload = (subject: Subject): Subject => {
    if (workload === undefined) return subject
    if ('seed' in subject) return { ...subject, workload }
    throw new UsageError('--workload needs a seed: a stored plan has its own workloads')
  }
  switch (kind) {
    case 'help':
      return { kind }
    case 'one':
      return {
        kind,
        subject: withWorkload(readSubject(values)),
        trace: values.trace,
        canary: values.canary,
      }
    case 'print-plan':
      return { kind, subject: withWorkload(readSubject(values)) }
    case 'shrink':
      return { kind, subject: withWorkload(seedOrFile(values.shrink!)), ...limits }
    case 'canary': {
      const seeds =
        values.seeds === undefined
          ? undefined
          : wholeNumber('seeds', values.seeds, SEEDS_DEFAULT, 1)
      return { kind, name: values.canary!, seeds, from, workload, ...limits }
    }
    case 'batch':
      return {
        kind,
        from,
        seeds: wholeNumber('seeds', values.seeds, SEEDS_DEFAULT, 1),
        json: values.json,
        workload,
        ...limits,
      }
  }
}

type Values = FlagValues<typeof FLAGS>

function isGiven(values: Values, flag: string): boolean {
  const value = values[flag as keyof Values]
  return value !== undefined && value !== false
}

function kindOf(values: Values): Command['kind'] {
  const single = values.seed !== undefined || values.plan !== undefined
  if (values.help) return 'help'
  if (values.shrink !== undefined) return 'shrink'
  if (values['print-plan']) return 'print-plan'
  if (values.trace && !single)
    throw new UsageError('--trace needs a single run: add --seed S or --plan FILE')
  if (single) return 'one'
  return values.canary === undefined ? 'batch' : 'canary'
}

function readSubject({ seed, plan }: Values): Subject {
  if (seed !== undefined && plan !== undefined)
    throw new UsageError('--seed and --plan are mutually exclusive')
  if (seed !== undefined) return { seed: wholeNumber('seed', seed, 0) }
  if (plan !== undefined) return { file: plan }
  throw new UsageError('--print-plan needs --seed S or --plan FILE')
}

function seedOrFile(text: string): Subject {
  return /^\d+$/.test(text) ? { seed: wholeNumber('shrink', text, 0) } : { file: text }
}

/** The state, the details and the buttons of an item, for all lists and for the search by id. */

import { Action } from '../../components/action.js'
import { FailureReport, Section } from '../../components/failure.js'
import { Badge, Name, When } from '../../components/inline.js'
import { Callout } from '../../components/layout.js'
import type { Data } from '../../state/api.js'
import { ValueSection } from './item-value.js'

type Item = Data<'queueItem'>

const TONES = {
  ready: 'plain',
  delayed: 'warn',
  inflight: 'info',
  dead: 'bad',
  done: 'good',
  cancelled: 'plain',
} as const

/** The state alone. */
export function StateBadge({ state }: Pick<Item, 'state'>) {
  return <Badge tone={TONES[state]}>{state === 'inflight' ? 'in flight' : state}</Badge>
}

/** The state, with its time or its consumer. */
export function ItemState({ state, owner, dueMs, endedMs, ...item }: Item) {
  return (
    <>
      <StateBadge state={state} />{' '}
      {state === 'delayed' && (
        <>
          due <When ms={dueMs} />
        </>
      )}
      {endedMs !== undefined && <When ms={endedMs} />}
      {owner && <Name text={owner} />} {item.waitsForGroup && <Badge>waits for its group</Badge>}
      {item.holdsGroup && <Badge tone="bad">holds its group</Badge>}
      {item.isCancelled && <Badge tone="warn">being cancelled</Badge>}
    </>
  )
}

/** The value, and the progress, result or failure. */
export function ItemSections(item: Item) {
  const {
    progress,
    result,
    problem,
    error,
    failure = error ? { message: error } : undefined,
  } = item
  return (
    <>
      <ValueSection {...item} />
      {progress !== undefined && <Section title="Progress" text={JSON.stringify(progress)} />}
      {result !== undefined && <Section title="Result" text={JSON.stringify(result)} />}
      {problem && (
        <Callout tone="warn">
          <Name text={problem} />
        </Callout>
      )}
      {failure && <FailureReport failure={failure} />}
    </>
  )
}

/** The buttons that suit the state. */
export function ItemActions({ path, id, state }: Pick<Item, 'id' | 'state'> & { path: string }) {
  const [params, names] = [{ path, id }, [`./${path}`, id]]
  if (state === 'done' || state === 'cancelled')
    return (
      <Action
        label="Delete"
        action="deleteItem"
        params={{ ...params, isFinished: true }}
        question={`Delete the finished item '${id}'?`}
        isDestructive
      >
        <p>
          Its value and its result are deleted. Its id still counts as a duplicate for as long as
          before.
        </p>
      </Action>
    )
  if (state === 'inflight')
    return (
      <Action
        label="Cancel item"
        action="cancelItem"
        params={params}
        question={`Cancel the item '${id}'?`}
        command={{ words: ['queue', 'cancel'], names }}
        isDestructive
      >
        <p>The signal of its handler is aborted, and the item is not retried.</p>
      </Action>
    )
  return (
    <>
      {state === 'delayed' && (
        <Action
          label="Run now"
          action="runItem"
          params={params}
          question={`End the delay of the item '${id}'?`}
          command={{ words: ['queue', 'run'], names }}
        />
      )}
      {state === 'dead' && <Action label="Requeue" action="requeueDeadLetter" params={params} />}
      <Action
        label="Delete"
        action="deleteItem"
        params={params}
        question={`Delete the item '${id}'?`}
        command={{ words: ['queue', 'purge', ...(state === 'dead' ? ['--dead'] : [])], names }}
        isDestructive
      />
    </>
  )
}

/** The dead letters of a queue: items whose last attempt failed. */

import { useSignal } from '@preact/signals'
import { useEffect } from 'preact/hooks'
import { Action } from '../../components/action.js'
import { Details, FailureReport } from '../../components/failure.js'
import { Filter, getListParams, showNoMatch } from '../../components/filter.js'
import { Name, When } from '../../components/inline.js'
import { Card, Loaded } from '../../components/layout.js'
import { Pager, Table } from '../../components/table.js'
import type { Data } from '../../state/api.js'
import { useQuery } from '../../state/live-query.js'
import { linkWith, route } from '../../state/route.js'
import { abbreviate, countOf } from '../../text/format.js'
import { ItemActions } from './item-parts.js'
import { IdCell, ValueCell, ValueSection } from './item-value.js'

type DeadLetter = Data<'deadLetters'>['items'][number]

const CHOSEN_ERROR = 'chosen-error'

/** Scrolls to the letters of the error that the address names. */
export function showChosenError(): void {
  document.getElementById(CHOSEN_ERROR)?.scrollIntoView({ block: 'center' })
}

/** The card. */
export function DeadLetters({ queue }: { queue: Data<'queue'> }) {
  const { path } = queue
  const { pattern } = route.value.params
  const result = useQuery('deadLetters', { path, pattern, ...getListParams('dead') })
  // The bulk actions would also change the letters that are hidden.
  const isFiltered = pattern !== undefined || Boolean(getListParams('dead').filter)
  const opened = useSignal<DeadLetter | undefined>(undefined)
  const open = (letter?: DeadLetter) => {
    opened.value = letter
  }
  useEffect(showChosenError, [pattern, result.data === undefined])
  return (
    <Card
      title="Dead letters"
      aside={
        <>
          <Filter param="dead" by="id, group or error" />
          {!isFiltered && <BulkActions {...queue} />}
        </>
      }
    >
      {pattern !== undefined && (
        <div class="padded row" id={CHOSEN_ERROR}>
          <span class="muted">
            Only <Name text={abbreviate(pattern) || 'unknown errors'} />
          </span>
          {!getListParams('dead').filter && (
            <Action
              label="Requeue these"
              action="requeueDeadLetters"
              params={{ path, pattern }}
              question={`Requeue the dead letters with this error in the queue '${queue.name}'?`}
            >
              <p>
                <Name text={abbreviate(pattern) || 'Unknown errors'} />
              </p>
              <p>This includes those on other pages. Their attempts start again.</p>
            </Action>
          )}
          <a class="button" href={linkWith({ pattern: undefined, dead: undefined })}>
            Show all errors
          </a>
        </div>
      )}
      <Loaded result={result}>
        {(page) => (
          <>
            <Table
              rows={page.items}
              toKey={({ id }) => id}
              empty={showNoMatch(page, 'dead', isFiltered)}
              columns={{
                Id: (letter) => <IdCell {...letter} />,
                Value: (letter) => <ValueCell {...letter} />,
                Error: ({ error }) => <Name text={abbreviate(error)} />,
                Died: ({ diedMs }) => <When ms={diedMs || undefined} />,
                '#Attempts': ({ attempts }) => attempts,
                _Actions: (letter) => (
                  <>
                    <button type="button" class="button" onClick={() => open(letter)}>
                      Details
                    </button>
                    <ItemActions path={path} id={letter.id} state="dead" />
                  </>
                ),
              }}
            />
            <Pager page={page} isEmpty={page.items.length === 0} param="dead" />
          </>
        )}
      </Loaded>
      {opened.value && (
        <Details title={`Dead letter ${opened.value.id}`} onClose={() => open()}>
          <FailureReport failure={opened.value.failure} />
          <ValueSection {...opened.value} />
        </Details>
      )}
    </Card>
  )
}

function BulkActions({ name, path, dead }: Data<'queue'>) {
  const [count, names] = [countOf(dead, 'dead letter'), [`./${path}`]]
  return (
    <>
      <Action
        label="Requeue all"
        action="requeueDeadLetters"
        params={{ path }}
        question={`Requeue ${count} in the queue '${name}'?`}
        command={{ words: ['queue', 'requeue', '--all'], names }}
      >
        <p>They go behind the items with the same priority, and their attempts start again.</p>
      </Action>
      <Action
        label="Purge"
        action="purgeDeadLetters"
        params={{ path }}
        question={`Delete ${count} from the queue '${name}'?`}
        command={{ words: ['queue', 'purge', '--dead'], names }}
        isDestructive
      >
        <p>
          All dead letters and their values are deleted, including any that arrive before you
          confirm.
        </p>
      </Action>
    </>
  )
}

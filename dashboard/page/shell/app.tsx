/** The frame around the views: navigation, search, the state of the connection, and messages. */

import { useErrorBoundary } from 'preact/hooks'
import { ActionDialog } from '../components/action.js'
import { Icon } from '../components/icon.js'
import { Badge, Name } from '../components/inline.js'
import { Callout, Empty, Loaded, View } from '../components/layout.js'
import logo from '../logo.svg'
import { needsLogin } from '../state/api.js'
import { freshness, reportRevision, useQuery } from '../state/live-query.js'
import { notice } from '../state/notices.js'
import { SettingsContext } from '../state/rights.js'
import { linkTo, past, route } from '../state/route.js'
import { StatusContext } from '../state/status.js'
import { theme, toggleTheme } from '../state/theme.js'
import { formatSpan } from '../text/format.js'
import { findView, VIEWS } from '../views/table.js'
import { Login, logOut } from './login.js'
import { Search } from './search.js'
import { TimeBar } from './time-bar.js'

/** The whole page. */
export function App() {
  return needsLogin.value ? <Login /> : <Frame />
}

function Frame() {
  const { view, params } = route.value
  const { hasPast = false } = findView(view) ?? {}
  // The view of the cluster is needed most when there is no quorum, and `status` needs one.
  const whole = useQuery('status', {}, { isPresent: true, isOnce: !hasPast })
  if (whole.data) reportRevision(whole.data.history.revision, whole.nowMs)
  const settings = useQuery(
    'settings',
    {},
    { isPresent: true, isOnce: true, isComplete: (one) => one.areRightsKnown },
  )
  const status = hasPast || whole.data ? whole : settings
  return (
    <StatusContext.Provider value={status.data}>
      <div class="frame">
        <Navigation />
        <header class="top">
          <Search />
          {(status.data?.isReadOnly || settings.data?.writable?.length === 0) && (
            <Badge>read-only</Badge>
          )}
          <Connection isPast={hasPast && past.value !== undefined} />
          <button
            type="button"
            class="button bare"
            aria-label={`Switch to the ${theme.value === 'dark' ? 'light' : 'dark'} theme`}
            onClick={toggleTheme}
          >
            <Icon name="theme" />
          </button>
          {status.data?.username !== undefined && (
            <button type="button" class="button" onClick={logOut}>
              Log out <Name text={status.data.username} />
            </button>
          )}
        </header>
        <main>
          <Loaded result={status}>
            {(_, nowMs) => (
              <>
                {hasPast && <TimeBar nowMs={nowMs} />}
                <Staleness />
                <div class="view">
                  <SettingsContext.Provider value={settings.data}>
                    <CurrentView key={`${view}/${params['name']}`} />
                  </SettingsContext.Provider>
                </div>
                <ActionDialog />
              </>
            )}
          </Loaded>
          {hasPast && !status.data && status.error?.isTransient && (
            <Callout tone="info">
              The <a href="#/cluster">Cluster view</a> shows which members respond.
            </Callout>
          )}
        </main>
      </div>
      <Notice />
    </StatusContext.Provider>
  )
}

function Navigation() {
  const current = findView(route.value.view)
  return (
    <nav aria-label="Views">
      <a class="brand" href="#/overview">
        <img src={logo} alt="" width="24" height="24" />
        conclave
      </a>
      {VIEWS.map((one) => (
        <a
          key={one.id}
          href={linkTo(one.id, one.hasPast ? {} : { at: undefined })}
          class={one.id === 'keys' ? 'apart' : undefined}
          aria-current={one === current ? 'page' : undefined}
        >
          <Icon name={one.id} />
          {one.title}
        </a>
      ))}
    </nav>
  )
}

function CurrentView() {
  const [error] = useErrorBoundary()
  const { view } = route.value
  const Component = findView(view)?.routes[view]
  if (error) return <Callout tone="bad">Could not show this view: {String(error)}</Callout>
  if (Component) return <Component />
  return (
    <View title="Unknown view">
      <Empty text="This address names no view. Choose one from the list." />
    </View>
  )
}

function Connection({ isPast }: { isPast: boolean }) {
  const { ageMs, problem } = freshness.value
  if (problem) return <span class="connection bad">Stale</span>
  if (isPast) return <span class="connection warn">Looking back</span>
  return (
    <span class="connection good" title="Costly views are read less often, to spare the cluster">
      Live{ageMs > 5_000 && `, ${formatSpan(ageMs)} old`}
    </span>
  )
}

function Staleness() {
  const { ageMs, problem } = freshness.value
  if (!problem) return null
  return (
    <Callout tone="warn">
      <strong>This data is {formatSpan(Math.max(1_000, ageMs))} old.</strong>{' '}
      <Name text={problem} /> The page keeps trying.
    </Callout>
  )
}

function Notice() {
  const shown = notice.value
  const close = () => {
    notice.value = undefined
  }
  return (
    <div class="notices" aria-live="polite">
      {shown && (
        <div class={shown.isError ? 'notice bad' : 'notice good'}>
          <Icon name={shown.isError ? 'warning' : 'check'} />
          <Name text={shown.text} />
          <button type="button" class="button bare" aria-label="Close" onClick={close}>
            <Icon name="close" />
          </button>
        </div>
      )}
    </div>
  )
}

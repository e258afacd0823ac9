/** Publishes this member's name and client URLs to the cluster, once per start. */

import type { Clock, Timer } from '../../../client/host/clock.js'
import type { Init } from '../../../client/wire/codec.js'
import type { Command } from '../../../client/wire/generated/command.js'
import type { MemberConfig } from '../../config/config.js'
import type { Members } from '../../state/members/members.js'

/** Options for {@link AttributePublisher}. */
export interface AttributePublisherOptions {
  readonly clock: Clock
  readonly config: MemberConfig
  readonly selfId: bigint
  readonly members: () => Members
  readonly propose: (command: Init<Command>) => Promise<unknown>
}

/** Delay in milliseconds before a refused proposal is repeated. */
const RETRY_MS = 1_000

/** Proposes the member's name and client URLs until the proposal has been applied. */
export class AttributePublisher {
  readonly #options: AttributePublisherOptions
  #state: 'due' | 'inProgress' | 'done' | 'stopped' = 'due'
  #retryTimer: Timer | undefined
  #resolvePublished: () => void = () => {}
  /** Resolves when the member list has the name and client URLs. Stays pending after a stop. */
  readonly published = new Promise<void>((resolve) => {
    this.#resolvePublished = resolve
  })

  constructor(options: AttributePublisherOptions) {
    this.#options = options
  }

  /** Publishes the name and client URLs, unless this has been done or is in progress. */
  onLeaderKnown(): void {
    if (this.#state !== 'due') return
    this.#retryTimer?.cancel()
    const { config, selfId, members, propose } = this.#options
    const { name, advertiseClientUrls } = config
    const known = members().get(selfId)
    if (known?.name === name && known.clientUrls.join() === advertiseClientUrls.join()) {
      this.#state = 'done'
      this.#resolvePublished()
      return
    }
    this.#state = 'inProgress'
    const clientUrls = [...advertiseClientUrls]
    propose({ memberAttributes: { memberId: selfId, name, clientUrls } }).then(
      () => this.#settle('done'),
      () => this.#settle('due'),
    )
  }

  stop(): void {
    this.#state = 'stopped'
    this.#retryTimer?.cancel()
  }

  #settle(state: 'due' | 'done'): void {
    if (this.#state !== 'inProgress') return
    this.#state = state
    if (state === 'done') this.#resolvePublished()
    else this.#retryTimer = this.#options.clock.after(RETRY_MS, () => this.onLeaderKnown())
  }
}

/** Finds out whether a member accepts a client certificate. */

import { once } from 'node:events'
import { connect, type SecureClientSessionOptions } from 'node:http2'
import { cleanups } from '../cleanups.js'

/** Opens a connection until the test ends. `isServed` says whether the member has responded on it. */
export async function openConnection(url: string, tls: SecureClientSessionOptions) {
  const session = connect(url, tls).on('error', () => {})
  cleanups.push(() => session.destroy())
  const closed = new Promise<false>((resolve) => session.once('close', () => resolve(false)))
  const served = once(session, 'remoteSettings').then(
    () => true,
    () => false,
  )
  return { session, closed, isServed: await Promise.race([served, closed]) }
}

/** Whether the member responds on a new connection with these files. */
export async function isServed(url: string, tls: SecureClientSessionOptions): Promise<boolean> {
  return (await openConnection(url, tls)).isServed
}

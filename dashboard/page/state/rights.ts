/** Decides which buttons a visitor sees. The cluster checks each action itself. */

import { createContext } from 'preact'
import { useContext } from 'preact/hooks'
import type { ActionName, Data } from './api.js'
import type { Values } from './route.js'

/** The frame provides it, once it has loaded. */
export const SettingsContext = createContext<Data<'settings'> | undefined>(undefined)

/** Returns false if the visitor may write none of the keys that an action changes, or that is unknown. */
export function useIsAllowed(action: ActionName, { path, name, hex }: Values): boolean {
  const settings = useContext(SettingsContext)
  if (!settings?.areRightsKnown || settings.isReadOnly) return false
  const { writable, prefix } = settings
  if (writable === undefined) return true
  const overlaps = (first: string, end: string) =>
    writable.some(([from, to]) => from < end && to > first)
  const hasFolder = (folder: string) => overlaps(toPosition(`${folder}/`), toPosition(`${folder}0`))
  if (path !== undefined) return hasFolder(String(path))
  if (action === 'forgetService') return hasFolder(`${prefix}/once/${name}`)
  if (action === 'createKey') return writable.length > 0
  if (action === 'moveLeader' || action === 'disarmAlarm') return false
  if (action === 'editKey' || action === 'deleteKey') {
    const key = toPosition(String(name), String(hex) === 'true')
    return overlaps(key, `${key}\0`)
  }
  const group = action.endsWith('Job') ? String(name).replace(/\/[^/]*$/, '') : String(name)
  // The name of a Coordinator's cron group has one segment. Any other is a path.
  return hasFolder(group.includes('/') ? group : `${prefix}/cron/${group}`)
}

/** Returns a string with one character for each byte of a key. */
function toPosition(key: string, isHex = false): string {
  if (isHex) return key.replace(/../g, (byte) => String.fromCharCode(Number.parseInt(byte, 16)))
  return Array.from(new TextEncoder().encode(key), (byte) => String.fromCharCode(byte)).join('')
}

/** The settings of the dashboard, for components that are inside the frame. */

import { createContext } from 'preact'
import { useContext } from 'preact/hooks'
import type { Data } from './api.js'

/** The frame provides it. */
export const StatusContext = createContext<Data<'status'> | undefined>(undefined)

/** Returns the settings and the kept history. */
export function useStatus(): Data<'status'> {
  return useContext(StatusContext)!
}

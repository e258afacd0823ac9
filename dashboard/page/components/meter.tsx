/** A bar that shows a share, with its figures as text. */

import type { ComponentChildren } from 'preact'
import type { Tone } from './inline.js'
import './meter.css'

interface MeterProps {
  /** From 0 to 1. */
  share: number
  tone?: Tone
  children: ComponentChildren
}

/** A meter. Screen readers get only the text. */
export function Meter({ share, tone = 'info', children }: MeterProps) {
  return (
    <div class={`meter ${tone}`}>
      {children}
      <div class="meter-track">
        <div style={{ width: `${100 * Math.min(1, share)}%` }} />
      </div>
    </div>
  )
}

/** The icons of the page, drawn with lines on a grid of 16 by 16. */

const PATHS = {
  overview: 'M1.5 8.5h3l2-5.5 3 10 2-4.5h3',
  services: 'M2.5 2.5h4v4h-4zM9.5 2.5h4v4h-4zM2.5 9.5h4v4h-4zM9.5 9.5h4v4h-4z',
  locks: 'M3.5 7h9v6.5h-9zM5.5 7V5a2.5 2.5 0 0 1 5 0v2M8 9.5V11',
  shards: 'M8 2.5a5.5 5.5 0 1 0 .01 0zM8 2.5V8l4.8 2.7M8 8l-4.8 2.7',
  cron: 'M2.5 3.5h11v10h-11zM2.5 6.5h11M5.5 2v2.5M10.5 2v2.5',
  queues: 'M2.5 4h11M2.5 8h11M2.5 12h6M11.5 10.5 13.5 12l-2 1.5',
  keys: 'M7.3 8.7a3 3 0 1 0 .01.01zM7.3 8.7 13.5 2.5M11 5l2 2',
  cluster: 'M2.5 2.5h11v4h-11zM2.5 9.5h11v4h-11zM5 4.5h.01M5 11.5h.01',
  search: 'M7 2.5a4.5 4.5 0 1 0 .01 0zM10.3 10.3l3.2 3.2',
  history: 'M2.7 6A5.7 5.7 0 1 1 2.5 9M2.3 3v3h3M8 5v3.2l2 1.3',
  theme: 'M13.5 9.5A5.7 5.7 0 1 1 6.5 2.5a5 5 0 0 0 7 7z',
  copy: 'M5.5 5.5h8v8h-8zM2.5 10.5v-8h8',
  check: 'M3 8.5l3.3 3.3L13 4.5',
  warning: 'M8 2.5l6 11H2zM8 6.5v3.2M8 11.6h.01',
  close: 'M4 4l8 8M12 4l-8 8',
  folder: 'M2 3.5h4l1.5 2H14v7H2z',
}

export type IconName = keyof typeof PATHS

/** An icon beside a text. Screen readers skip it. */
export function Icon({ name }: { name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  )
}

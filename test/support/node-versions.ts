/** Finds newer versions of Node for tests. `npm install node@22` has a binary of one. */

import { testWithTools } from './skip.js'

/** Returns the path in `NODE22` or `NODE24`, or that of this process if it has the version. */
export function findNode(major: 22 | 24): string | undefined {
  const isRunning = process.versions.node.startsWith(`${major}.`)
  return process.env[`NODE${major}`] || (isRunning ? process.execPath : undefined)
}

/** Declares a test that gets the path of Node, or is skipped if that version is missing. */
export function testWithNode(major: 22 | 24, title: string, run: (node: string) => Promise<void>) {
  const node = findNode(major)
  testWithTools({ [`NODE${major}`]: node }, title, () => run(node!))
}

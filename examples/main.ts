/** `npm run example -- <name>`: runs an example. Without a name, lists all examples. */

import { existsSync, readdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

/** Use cases whose folder is named after the recipe. Both names run the example. */
const FOLDERS = new Map([
  ['service-discovery', 'registry'],
  ['leader-election', 'leader'],
  ['distributed-jobs', 'cron'],
])

const directory = dirname(fileURLToPath(import.meta.url))
const getProgram = (name: string) => join(directory, FOLDERS.get(name) ?? name, 'main.js')
const names = [...readdirSync(directory), ...FOLDERS.keys()]
  .filter((name) => existsSync(getProgram(name)))
  .sort()

const name = process.argv[2]
if (name !== undefined && names.includes(name)) {
  process.argv.splice(2, 1)
  await import(pathToFileURL(getProgram(name)).href)
} else {
  console.log(`Usage: npm run example -- <name>\nExamples: ${names.join(', ')}`)
  if (name !== undefined && name !== '--help') process.exitCode = 2
}

/**
 * Copies the manual to `PAGES`, with every file and folder that it links to. A linked source file
 * becomes a page that shows it, so the site needs no hosted repository.
 */

import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'
import { replaceLinks } from './links.mjs'
import { HOME, isFolder, isPicture, PAGES, ROOT, toPagePath } from './paths.mjs'

/** Languages by extension. A folder's page lists only these files, so no keys or data of a clone. */
const LANGUAGES = {
  '.ts': 'ts',
  '.mjs': 'js',
  '.json': 'json',
  '.proto': 'proto',
  '.yaml': 'yaml',
  '.yml': 'yaml',
  '.sh': 'sh',
  '.service': 'ini',
  '.timer': 'ini',
  Dockerfile: 'docker',
}

const findLanguage = (path) => LANGUAGES[posix.extname(path) || posix.basename(path)]
const read = (path) => readFileSync(join(ROOT, path), 'utf8')

/** Writes all pages that links lead to from the home page. Throws at a link to a missing file. */
export function writePages() {
  const paths = new Set([HOME])
  for (const path of paths) {
    const file = join(PAGES, toPagePath(path))
    mkdirSync(dirname(file), { recursive: true })
    if (isPicture(path)) {
      cpSync(join(ROOT, path), file)
      continue
    }
    const source = isFolder(path) ? `${path}/README.md` : path
    const text = replaceLinks(source, toMarkdown(source), (linked) => {
      paths.add(linked)
      return `/${toPagePath(linked)}`
    })
    writeFileSync(file, text)
  }
}

function toMarkdown(path) {
  if (/^(?!docs\/).+\/README\.md$/.test(path)) return showFolder(posix.dirname(path))
  return path.endsWith('.md') ? read(path) : showFile(path)
}

/** Shows the README of a folder, if it has one, and lists its files. */
function showFolder(folder) {
  const readme = `${folder}/README.md`
  const items = readdirSync(join(ROOT, folder), { withFileTypes: true })
    .filter((entry) =>
      entry.isDirectory() ? /^[a-z\d-]+$/.test(entry.name) : findLanguage(entry.name),
    )
    .map(({ name }) => `- [\`${name}\`](${encodeURI(name)})\n`)
  const opening = existsSync(join(ROOT, readme)) ? read(readme) : `# ${folder}\n`
  return `${opening}\n## Files\n\n${items.join('')}`
}

function showFile(path) {
  const fence = '`'.repeat(8)
  const code = `${fence}${findLanguage(path) ?? 'text'}\n${read(path).trimEnd()}\n${fence}`
  return `---\nsearch: false\naside: false\n---\n\n# ${path}\n\n${code}\n`
}

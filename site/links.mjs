/** Finds and replaces the relative links in a page of the repository. */

import { existsSync } from 'node:fs'
import { join, posix } from 'node:path'
import { ROOT } from './paths.mjs'

/** Matches code too, so that text in code never counts as a link. */
const CODE_OR_LINK =
  /^ *(`{3,}).*?^ *\1$|(`+)[^\n]*?\2|\]\((?![\w+]+:)(?<target>[^)#\s]+)(?<anchor>#[^)\s]*)?\)/gms

/** Returns the path from the root of the repository. Throws if the repository has no such file. */
function resolveLink(page, target) {
  const path = posix.join(posix.dirname(page), decodeURI(target)).replace(/\/$/, '')
  if (path.startsWith('..') || !existsSync(join(ROOT, path)))
    throw new Error(`${page} links to ${target}, which is not in the repository. Correct the link.`)
  return path
}

/** Returns the paths that `text`, a part of the file `page`, links to. */
export function findLinks(page, text) {
  return [...text.matchAll(CODE_OR_LINK)].flatMap(({ groups: { target } }) =>
    target ? resolveLink(page, target) : [],
  )
}

/** Replaces the target of each link with `toTarget(path)`, and keeps its anchor. */
export function replaceLinks(page, text, toTarget) {
  return text.replace(CODE_OR_LINK, (match, ...rest) => {
    const { target, anchor = '' } = rest.at(-1)
    return target ? `](${encodeURI(toTarget(resolveLink(page, target)))}${anchor})` : match
  })
}

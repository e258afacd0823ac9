/**
 * Writes the type declarations of a package. They are CommonJS, which ES modules can import too, so
 * that a program with both kinds of files sees one `Client` type.
 */

import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { dirname, join, relative, resolve } from 'node:path'

const OWNER = /^(?:export )?(?:declare )?(?:abstract )?(?:class|interface) .*?^\}/gms
const INTERNAL_PARAMETER = /,\s*\/\*\* @internal \*\/ \w+\?: \w+/g
/** A doc comment, and the member after it with the further lines of its type. */
const MEMBER = /^ {4}(\/\*\*(?:(?!\*\/)[\s\S])*\*\/)\n(.*\n(?: {4}[ })\]].*\n)*)/gm

/** Copies the declarations that the entry points need from the compiler's folder `dist` to `dir`. */
export async function writeDeclarations(entries, dist, dir) {
  const write = async (path, text) => {
    await mkdir(dirname(join(dir, path)), { recursive: true })
    await writeFile(join(dir, path), text)
  }
  await write('package.json', '{ "type": "commonjs" }\n')
  for (const [name, file] of Object.entries(entries)) {
    // From TypeScript 6 on, the compiler loads Node's types only on request.
    const text = `/// <reference types="node" />\nexport * from './${relative(dist, file).replaceAll('\\', '/')}'\n`
    for (const extension of ['d.ts', 'd.mts']) await write(`${name}.${extension}`, text)
  }
  const needed = new Set(Object.values(entries))
  for (const module of needed) {
    const file = module.replace(/\.js$/, '.d.ts')
    const text = await readFile(file, 'utf8')
    for (const [, path] of text.matchAll(/(?:from |import\()['"](\.[^'"]+)['"]/g))
      needed.add(resolve(dirname(file), path))
    await write(relative(dist, file), hideInternals(toStructural(text)))
  }
}

/**
 * Removes what makes the compiler tell a class from the same class in another copy of the package,
 * and imports that are there only for their effect.
 */
function toStructural(declarations) {
  return declarations.replace(/^ *(#private|import '[^']+');\n/gm, '')
}

/** Removes the `@internal` parameters and members. */
function hideInternals(declarations) {
  return declarations
    .replace(INTERNAL_PARAMETER, '')
    .replace(OWNER, (body) =>
      body.replace(MEMBER, (all, comment) => (comment.includes('@internal') ? '' : all)),
    )
}

/** Reads the doc comments of properties through the compiler, which resolves inherited ones. */

import { resolve } from 'node:path'
import { API, type Project, SymbolFlags, type Type } from 'typescript/sync'

const PROJECT = resolve('scripts/tsconfig.package.json')

/** A property that is not internal. */
export interface Property {
  readonly name: string
  /** The first paragraph of its comment, on one line. */
  readonly summary: string
  readonly isOptional: boolean
}

export class DocComments {
  #api: API | undefined
  #project: Project | undefined

  /** Returns the properties of an exported type or constant, inherited ones last, if the file has it. */
  read(file: string, name: string): Property[] | undefined {
    this.#api ??= new API({ cwd: resolve('.') })
    this.#project ??= this.#api.createSnapshot({ openProjects: [PROJECT] }).getProjects()[0]!
    const { checker, program } = this.#project
    const module = checker.getSymbolAtLocation(program.getSourceFile(resolve(file))!)!
    const exported = checker.getExportsOfModule(module).find((one) => one.name === name)
    if (exported === undefined) return undefined
    const symbol =
      exported.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported
    const type =
      symbol.flags & SymbolFlags.Variable
        ? checker.getTypeOfSymbol(symbol)!
        : checker.getDeclaredTypeOfSymbol(symbol)
    const alternatives: readonly Type[] = type.isUnionType() ? type.getTypes() : [type]
    const isInherited = (one: typeof symbol) =>
      Number(one.declarations[0]?.path !== symbol.declarations[0]?.path)
    return alternatives
      .flatMap((one) => checker.getPropertiesOfType(one))
      .filter((one, at, all) => all.findIndex((other) => other.name === one.name) === at)
      .filter((one) => !one.getJsDocTags(checker).some((tag) => tag.name === 'internal'))
      .sort((a, b) => isInherited(a) - isInherited(b))
      .map((one) => ({
        name: one.name,
        summary: toSummary(one.getDocumentationComment(checker)),
        isOptional: (one.flags & SymbolFlags.Optional) !== 0,
      }))
  }

  close(): void {
    this.#api?.close()
  }
}

function toSummary(comment: string): string {
  const [paragraph = ''] = comment.split(/\n\s*\n/)
  return paragraph.replace(/\s+/g, ' ')
}

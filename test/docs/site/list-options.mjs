/**
 * Prints the exported option types of the source files in its arguments, each with its options, as
 * JSON. The compiler resolves the types, so inherited and mapped options count too.
 */

import { createRequire } from 'node:module'
import { resolve } from 'node:path'

const ts = createRequire(resolve('site/package.json'))('typescript')
const files = process.argv.slice(2)
const program = ts.createProgram(files, {
  module: ts.ModuleKind.NodeNext,
  lib: ['lib.esnext.d.ts'],
  types: ['node'],
})
const checker = program.getTypeChecker()

const isPublic = (symbol) => !symbol.getJsDocTags(checker).some(({ name }) => name === 'internal')
const listOptions = (type) =>
  type.isUnion() ? type.types.flatMap(listOptions) : type.getProperties().filter(isPublic)

const types = files.flatMap((file) =>
  checker
    .getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)))
    .filter(({ name }) => /^[A-Z]\w*Options$/.test(name))
    .map((symbol) => ({
      file,
      name: symbol.name,
      options: listOptions(checker.getDeclaredTypeOfSymbol(symbol)).map(({ name }) => name),
    })),
)
console.log(JSON.stringify(types))

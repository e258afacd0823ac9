/** Every option accepts `undefined`, also in a program that sets `exactOptionalPropertyTypes`. */

import { relative, resolve } from 'node:path'
import { expect, test } from '@jest/globals'
import { API, SymbolFlags, type Symbol as TsSymbol, type Type } from 'typescript/sync'
import { ENTRY_POINTS } from '../support/docs/entry-points.js'

/** Returns, for each optional property that a program can pass, whether it accepts `undefined`. */
function listOptions(): Map<string, boolean> {
  const api = new API({ cwd: resolve('.') })
  const openProjects = [resolve('test/packaging/tsconfig.exact.json')]
  const { checker, program } = api.createSnapshot({ openProjects }).getProjects()[0]!
  const options = new Map<string, boolean>()
  const visited = new Set<string>()
  const isPublic = (symbol: TsSymbol) =>
    symbol.declarations.some(({ path }) => !/node_modules|client\/wire/.test(path)) &&
    !symbol.name.includes('#') &&
    !symbol.getJsDocTags(checker).some((tag) => tag.name === 'internal')
  const acceptsUndefined = (symbol: TsSymbol) =>
    checker.isTypeAssignableTo(
      checker.getUndefinedType(),
      checker.getNonMissingTypeOfSymbol(symbol)!,
    )
  const isNew = (key: string) => !visited.has(key) && visited.add(key)

  function visitSymbol(symbol: TsSymbol, isInput: boolean): void {
    if (!isPublic(symbol)) return
    const node = symbol.declarations[0]!.resolve()!
    const place = `${relative('.', node.getSourceFile().fileName)}:${node.end} ${symbol.name}`
    if (isInput && symbol.flags & SymbolFlags.Optional && symbol.flags & SymbolFlags.Property)
      options.set(place, acceptsUndefined(symbol) && options.get(place) !== false)
    if (isNew(`${place} ${isInput}`)) visitType(checker.getTypeOfSymbol(symbol)!, isInput)
  }

  function visitType(type: Type, isPassed: boolean): void {
    // Only conclave creates the instances of its classes.
    const isInput = isPassed && !((type.getSymbol()?.flags ?? 0) & SymbolFlags.Class)
    if (!isNew(`${type.id} ${isInput}`)) return
    const parts = [
      ...(type.isUnionType() || type.isIntersectionType() ? type.getTypes() : []),
      ...(type.isTypeReference() ? checker.getTypeArguments(type) : []),
      ...(type.isTypeParameter() ? [type.getConstraint() ?? []].flat() : []),
    ]
    for (const part of parts) visitType(part, isInput)
    if (!type.isObjectType()) return
    for (const property of type.getProperties()) visitSymbol(property, isInput)
    for (const signature of [...type.getCallSignatures(), ...type.getConstructSignatures()]) {
      const docs = signature.declaration?.resolve()?.getFullText().split('*/')[0]
      if (docs?.includes('* @internal')) continue
      for (const parameter of signature.getParameters()) visitSymbol(parameter, !isInput)
      visitType(signature.getReturnType(), isInput)
    }
  }

  for (const file of Object.values(ENTRY_POINTS)) {
    const module = checker.getSymbolAtLocation(program.getSourceFile(resolve(file))!)!
    for (const one of checker.getExportsOfModule(module)) {
      const symbol = one.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(one) : one
      if (symbol.flags & SymbolFlags.Value) visitSymbol(symbol, false)
    }
  }
  api.close()
  return options
}

test('the type of every option includes undefined', () => {
  const options = [...listOptions()]
  const names = options.map(([place]) => place.split(' ')[1])
  expect(names).toEqual(expect.arrayContaining(['timeZone', 'waitMs', 'dataDir', 'delayMs']))
  // `pause({ job: undefined })` is refused, since it would pause every job.
  const strict = options.filter(([, accepts]) => !accepts).map(([place]) => place)
  expect(strict).toEqual([expect.stringMatching(/^recipes\/cron\/store\/pauses\.ts:\d+ job$/)])
})

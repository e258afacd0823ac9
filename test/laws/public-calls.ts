/** Lists the public calls, by following the types of what `conclave` and `conclave/recipes` export. */

import { resolve } from 'node:path'
import { API, SymbolFlags, type Symbol as TsSymbol, type Type } from 'typescript/sync'

const ENTRY_POINTS = ['client/index.ts', 'recipes/index.ts']

/**
 * Returns the exported functions, and the methods of all objects that a program receives: as an
 * instance of an exported class, as a result, in a property, or as an argument of its callback.
 *
 * @param onNumber gets each number that a program can pass, such as `Retention.count` or `Latch(count)`.
 * @returns for names such as `stm` and `Queue.enqueue`, the properties of their last parameter.
 */
export function listPublicCalls(onNumber?: (name: string) => void): Map<string, Set<string>> {
  const api = new API({ cwd: resolve('.') })
  const openProjects = [resolve('scripts/tsconfig.package.json')]
  const { checker, program } = api.createSnapshot({ openProjects }).getProjects()[0]!
  const calls = new Map<string, Set<string>>()
  const visited = new Set<string>()
  const isNew = (key: string) => !visited.has(key) && visited.add(key)
  const typeOf = (symbol: TsSymbol) => checker.getTypeOfSymbol(symbol)!
  const listParts = (type: Type): Type[] =>
    type.isUnionType() || type.isIntersectionType() ? type.getTypes().flatMap(listParts) : [type]
  const isPublic = (symbol: TsSymbol) =>
    symbol.declarations.some(({ path }) => !/node_modules|client\/wire/.test(path)) &&
    !symbol.name.includes('#') &&
    !symbol.getJsDocTags(checker).some((tag) => tag.name === 'internal') &&
    !/^(private|protected) /.test(symbol.declarations[0]!.resolve()!.getText())
  const listProperties = (type: Type) => (type.isObjectType() ? type.getProperties() : [])
  const isNumber = (symbol: TsSymbol) =>
    listParts(typeOf(symbol)).some((part) => checker.typeToString(part) === 'number')

  /** @param isPassed whether the program provides the value, and conclave calls it. */
  function visitMember(symbol: TsSymbol, name: string, isPassed: boolean): void {
    // Generic methods return new types without end, so each is followed only once.
    if (!isPublic(symbol) || !isNew(`${name} ${symbol.declarations[0]!.path} ${isPassed}`)) return
    const signatures = listParts(typeOf(symbol)).flatMap((part) => part.getCallSignatures())
    if (!isPassed && signatures.length > 0) {
      const parameters = signatures.flatMap((one) => one.getParameters().slice(-1)).map(typeOf)
      const options = parameters.flatMap(listParts).flatMap(listProperties)
      calls.set(name, new Set(options.map((one) => one.name)))
    }
    if (onNumber && isPassed && isNumber(symbol)) {
      const owner = symbol.declarations[0]!.resolve()!.parent as { name?: { text: string } }
      onNumber(owner.name ? `${owner.name.text}.${symbol.name}` : name)
    }
    visitType(typeOf(symbol), name, isPassed)
  }

  /** @param place names the type if it has no name. */
  function visitType(type: Type, place: string, isPassed: boolean): void {
    if (!isNew(`${type.id} ${isPassed}`)) return
    const inner = type.isTypeReference() ? checker.getTypeArguments(type) : []
    for (const part of [...listParts(type), ...inner]) visitType(part, place, isPassed)
    const symbol = type.getSymbol()
    // Only conclave creates the instances of its classes.
    if (!type.isObjectType() || (isPassed && (symbol?.flags ?? 0) & SymbolFlags.Class)) return
    const owner = symbol === undefined || symbol.name.startsWith('__') ? place : symbol.name
    for (const property of type.getProperties()) {
      const name = property.name.replace(/^__@(\w+)@\d+$/, '[Symbol.$1]')
      visitMember(property, `${owner}.${name}`, isPassed)
    }
    for (const signature of [...type.getCallSignatures(), ...type.getConstructSignatures()]) {
      const docs = signature.declaration?.resolve()?.getFullText().split('*/')[0]
      if (docs?.includes('* @internal')) continue
      for (const parameter of signature.getParameters().filter(isPublic)) {
        if (onNumber && !isPassed && isNumber(parameter)) onNumber(`${place}(${parameter.name})`)
        visitType(typeOf(parameter), place, !isPassed)
      }
      visitType(signature.getReturnType(), `${place}()`, isPassed)
    }
  }

  for (const file of ENTRY_POINTS) {
    const module = checker.getSymbolAtLocation(program.getSourceFile(resolve(file))!)!
    for (const one of checker.getExportsOfModule(module)) {
      const symbol = one.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(one) : one
      if (symbol.flags & SymbolFlags.Value) visitMember(symbol, one.name, false)
      if (symbol.flags & SymbolFlags.Class)
        visitType(checker.getDeclaredTypeOfSymbol(symbol), one.name, false)
    }
  }
  api.close()
  return calls
}

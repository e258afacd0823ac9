/** Settings of `npm run docs`, which writes the API reference of all entry points to dist/api. */

import { readFileSync } from 'node:fs'
import { Converter, ReflectionKind } from 'typedoc'

const { name, exports } = JSON.parse(readFileSync('../package.json', 'utf8'))

/** Import name by source file, without its extension: `recipes/index` is `conclave/recipes`. */
const importNames = new Map(
  Object.entries(exports).flatMap(([subpath, target]) => {
    const source = target['conclave-source']?.replace(/^\.\/|\.ts$/g, '')
    return source === undefined ? [] : [[source, name + subpath.slice(1)]]
  }),
)

/** Names each module as users import it. TypeDoc names it after its file. */
function useImportNames(app) {
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
    for (const module of project.getChildrenByKind(ReflectionKind.Module))
      module.name = importNames.get(module.name) ?? importNames.get(`${module.name}/index`)
  })
}

/** Hides the `= ...` after an option that is a row of a table. Its comment gives the default. */
function hideInitializers(app) {
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
    for (const property of project.getReflectionsByKind(ReflectionKind.Property))
      if (property.defaultValue === '...') property.defaultValue = undefined
  })
}

export default {
  name,
  entryPoints: [...importNames.keys()].map((source) => `../${source}.ts`),
  plugin: [useImportNames, hideInitializers],
  out: '../dist/api',
  readme: 'none',
  disableSources: true,
  excludeInternal: true,
  excludeProtected: true,
  validation: { notExported: false },
  // `npm run check` does that, with the repository's own compiler.
  skipErrorChecking: true,
}

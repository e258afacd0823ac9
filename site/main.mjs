/** `npm run docs` and `npm run docs:view`. Loads no package until it has installed them. */

import { relative, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { installPackages } from './install.mjs'
import { ROOT } from './paths.mjs'

const USAGE = `npm run docs      -- [--out DIR] [--base PATH]             builds the site
npm run docs:view -- [--out DIR] [--base PATH] [--port N]  serves it on 127.0.0.1

  --out DIR    folder of the site (dist/site)
  --base PATH  path of the site on its web server, such as /conclave/ (/)
  --port N     first port to try (4173)`

const FLAGS = {
  out: { type: 'string' },
  base: { type: 'string' },
  port: { type: 'string', default: '4173' },
  view: { type: 'boolean' },
  help: { type: 'boolean', short: 'h' },
}

async function main() {
  const { values } = parseArgs({ options: FLAGS })
  if (values.help) return console.log(USAGE)
  const cwd = process.env.INIT_CWD ?? process.cwd()
  const out = values.out ? resolve(cwd, values.out) : resolve(ROOT, 'dist/site')
  const base = `/${values.base ?? ''}/`.replace(/\/+/g, '/')
  installPackages()
  if (values.view) {
    const { serveSite } = await import('./serve.mjs')
    const url = await serveSite({ out, base, port: Number(values.port) })
    return console.log(`The site is at ${url} until you press Ctrl-C.`)
  }
  const { buildSite } = await import('./build.mjs')
  await buildSite({ out, base, isOwnFolder: !values.out })
  const flags = ['out', 'base'].flatMap((name) =>
    values[name] ? `--${name} "${values[name]}"` : [],
  )
  const command = ['npm run docs:view', ...(flags.length > 0 ? ['--', ...flags] : [])].join(' ')
  console.log(`The site is in ${values.out ?? relative(cwd, out)}. To read it, run: ${command}`)
}

try {
  await main()
} catch (error) {
  console.error(error.message)
  if (error.code?.startsWith?.('ERR_PARSE_ARGS')) console.error(`\n${USAGE}`)
  process.exitCode = 1
}

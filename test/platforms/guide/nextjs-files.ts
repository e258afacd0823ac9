/** The files that complete the project of `docs/guide/nextjs.md`, and let tests look into it. */

import { SHOP } from './project.js'

/** Sources by path. */
export const NEXTJS_FILES = {
  'lib/shop.ts': SHOP,
  'tsconfig.json': JSON.stringify({
    compilerOptions: { strict: true, moduleResolution: 'bundler', paths: { '@/*': ['./*'] } },
  }),
  // `agentUpgrade` would ask the npm registry for newer versions.
  'next.config.mjs': `export default {
    output: 'standalone',
    agentRules: false,
    experimental: { agentUpgrade: false, cpus: 1 },
  }`,
  'offline.cjs': `
    const dns = require('node:dns')
    const { lookup } = dns
    dns.lookup = (host, ...rest) =>
      ['127.0.0.1', 'localhost'].includes(host)
        ? lookup(host, ...rest)
        : process.nextTick(rest.at(-1), new Error('The test does not resolve ' + host))`,
  'app/layout.tsx': `
    export default function Layout({ children }: { children: React.ReactNode }) {
      return <html><body>{children}</body></html>
    }`,
  'app/page.tsx': `
    import { connection } from 'next/server'
    import { app } from '@/lib/conclave'
    export default async function Page() {
      await connection()
      const response = await app.fetch('http://billing/page')
      return <p>{app.instance + ' ' + (await response.text())}</p>
    }`,
  'app/inspect/route.ts': `
    import { ConclaveError } from 'conclave'
    import { app } from '@/lib/conclave'
    export async function GET() {
      const error = await app.lock('a', () => app.lock('a', { waitMs: 0 }).catch((error) => error))
      const response = await app.fetch('http://billing/route', { method: 'POST', body: '!' })
      return Response.json({
        instance: app.instance,
        code: error instanceof ConclaveError && error.code,
        fetched: await response.text(),
      })
    }`,
  'app/later/route.ts': `
    import { after } from 'next/server'
    import { app } from '@/lib/conclave'
    import { charge } from '@/lib/shop'
    export async function POST(request: Request) {
      const { order } = await request.json()
      after(() => charge(order).then(() => app.queue('later').enqueue(order)))
      setInterval(() => app.closed && console.log('closing'), 50)
      return new Response('later')
    }
    export function GET() {
      return new Response(new ReadableStream({ start: (stream) => stream.enqueue(Buffer.from('endless')) }))
    }`,
}

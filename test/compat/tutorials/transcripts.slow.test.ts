/**
 * Replays the commands of etcd tutorials with etcdctl 3.4, curl and `conclave`. The same
 * transcripts run on etcd 3.4, which shows that they expect what etcd prints.
 */

import { expect, test } from '@jest/globals'
import { etcdServer, OUR_COMMAND, ProcessCluster } from '../../support/processes/process-cluster.js'
import { describeWithTools } from '../../support/skip.js'
import { findTool } from '../../support/tools/find-tool.js'
import { Workspace } from '../snapshot/workspace.js'
import { CONCLAVE, Replay } from './replay.js'
import { readTranscript } from './transcript.js'

// ETCD_BIN and ETCDCTL_BIN may name later releases, which have no v2 API.
const etcd = findTool('etcd', 'ETCD_V2_BIN')
const etcdctl = findTool('etcdctl', 'ETCDCTL_V2_BIN')
const curl = findTool('curl', 'CURL_BIN')

const TOOLS = {
  conclave: CONCLAVE,
  etcdctl: { program: etcdctl!, first: [] },
  curl: { program: curl!, first: ['-q', '-sSN', '--dump-header', '-', '--noproxy', '*'] },
}

describeWithTools({ etcd, etcdctl, curl }, 'the transcript', () => {
  test.each<[string, keyof typeof TOOLS, string]>([
    ['v3.txt', 'etcdctl', 'etcd'],
    ['v3.txt', 'etcdctl', 'conclave'],
    ['v3.txt', 'conclave', 'conclave'],
    ['http.txt', 'curl', 'etcd'],
    ['http.txt', 'curl', 'conclave'],
    ['v2.txt', 'etcdctl', 'etcd'],
    ['v2.txt', 'etcdctl', 'conclave'],
    ['v2.txt', 'conclave', 'conclave'],
  ])(
    '%s with %s on %s',
    async (name, tool, server) => {
      const steps = readTranscript(name, [`${tool} command`, `${server} server`])
      expect(steps.length).toBeGreaterThan(20)
      const cluster = await ProcessCluster.start(1, {
        server: server === 'etcd' ? etcdServer(etcd!) : OUR_COMMAND,
        flags: name === 'v3.txt' ? [] : ['--enable-v2', '--enable-pprof'],
      })
      const workspace = new Workspace()
      try {
        const replay = new Replay({
          member: cluster.members[0]!,
          tool: TOOLS[tool],
          api: name === 'v2.txt' ? '2' : '3',
          file: workspace.path('x.db'),
        })
        expect(await replay.run(steps)).toBe('')
      } finally {
        await cluster.stop()
        await workspace.close()
      }
    },
    180_000,
  )
})

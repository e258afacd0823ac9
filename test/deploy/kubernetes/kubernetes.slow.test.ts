/**
 * conclave on a real Kubernetes control plane. The tests share one, each in its own namespace. A
 * short run has only the first deployment and a service.
 */

import { afterAll, beforeAll, describe, jest } from '@jest/globals'
import { cleanups } from '../../support/cleanups.js'
import { KUBERNETES_TOOLS, KubernetesCluster } from '../../support/deploy/kubernetes-cluster.js'
import { KubernetesOperator } from '../../support/deploy/kubernetes-operator.js'
import { describeWithTools } from '../../support/skip.js'
import { testDeployments } from './deployments.js'
import { testInterruptions } from './interruptions.js'
import { testManual } from './manual.js'
import { testRestores } from './restores.js'

jest.setTimeout(1_800_000)

describeWithTools(KUBERNETES_TOOLS, 'on Kubernetes', () => {
  let cluster: KubernetesCluster
  beforeAll(async () => {
    cluster = await KubernetesCluster.start(5)
  })
  afterAll(() => cluster?.stop())

  async function init(nodes: string): Promise<KubernetesOperator> {
    const operator = new KubernetesOperator(cluster)
    cleanups.push(() => operator.remove())
    await operator.init(nodes)
    return operator
  }

  describe('the manual', () => testManual(() => cluster))
  describe('deploy.sh', () => testDeployments(init))
  describe('a restore', () => testRestores(init))
  describe('Ctrl-C or a failure at each call to kubectl', () => testInterruptions(init))
})

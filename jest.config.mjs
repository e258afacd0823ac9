// The ending of a test file's name selects its project; docs/internals/test-suite.md says which to choose.
// swc compiles the sources, as ES modules.

const FOLDERS = [
  'client',
  'recipes',
  'doctor',
  'dashboard',
  'server',
  'cli',
  'testing',
  'examples',
  'test',
  'bench',
]

const createTransform = (sourceMaps) => ({
  '^.+\\.ts$': [
    '@swc/jest',
    {
      jsc: { target: 'esnext', parser: { syntax: 'typescript' } },
      module: { type: 'es6' },
      sourceMaps,
    },
  ],
})

const defaults = {
  roots: FOLDERS.map((folder) => `<rootDir>/${folder}`),
  testEnvironment: '<rootDir>/test/support/jest/environment.mjs',
  extensionsToTreatAsEsm: ['.ts'],
  moduleNameMapper: { '^(\\.{1,2}/.*)\\.js$': '$1' },
  moduleFileExtensions: ['ts', 'js', 'mjs', 'cjs', 'json', 'node'],
  // V8 would scan an inline source map whenever a test file loads its module.
  transform: createTransform(true),
}

/** Tests of the tools that other tests use. Only a full run has them. */
const TOOL_TESTS = [
  '**/test/{support,simulator,checkers}/**',
  '**/test/sim/{command,faults,plans}/**',
  '**/test/sim/canaries/found.*',
  '**/test/sim/runs/{banned-globals,run-plan}.*',
  '**/bench/{main,report,peers/servers}.*',
  '**/test/commands/npm-scripts.*',
]
/** Tests with other people's programs, which are slow to install or to build. Likewise. */
const FOREIGN_TESTS = [
  '**/recipes/adapters/peer-versions.*',
  '**/test/compat/{clients,h2spec}.*',
  '**/test/compat/tutorials/**',
  '**/test/deploy/{alerts,compose,docker,prometheus,reverse-proxies,tutorial}.*',
  '**/test/deploy/kubernetes/**',
  '**/test/docs/site/**',
  '**/test/packaging/workflows.*',
  '**/test/platforms/{yarn,guide/nextjs}.*',
  '**/test/process/{frameworks/nest-versions,networks/networks}.*',
  '**/test/registry/other-programs.*',
]
/** Long comparisons with etcd and etcdctl. The seed of a short run picks every third one. */
const ETCD_TESTS = [
  ...['etcdctl', 'tls/etcdctl', 'auth/server', 'operations/life-cycle', 'membership'],
  ...['snapshot/etcd', 'auth/command', 'v2/commands', 'gateway/compare'],
].map((name) => `**/test/compat/${name}.slow.*`)

const { TEST_DEPTH, TEST_SEED = 1 } = process.env
const unpicked = ETCD_TESTS.filter((_, i) => i % 3 !== TEST_SEED % 3)
const skipped =
  TEST_DEPTH === 'full'
    ? []
    : [...TOOL_TESTS, ...FOREIGN_TESTS, ...unpicked].map((one) => `!${one}`)

export default {
  projects: [
    {
      ...defaults,
      displayName: 'quick',
      testMatch: ['**/*.test.ts', '!**/*.{sim,slow}.test.ts', ...skipped],
    },
    {
      ...defaults,
      displayName: 'sim',
      testMatch: ['**/*.sim.test.ts', ...skipped],
      setupFilesAfterEnv: ['<rootDir>/test/support/jest/long-timeout.mjs'],
    },
    {
      ...defaults,
      displayName: 'slow',
      testMatch: ['**/*.slow.test.ts', ...skipped],
      transform: createTransform('inline'),
    },
  ],
  globalSetup: '<rootDir>/test/support/jest/global-setup.mjs',
  testSequencer: '<rootDir>/test/support/jest/sequencer.mjs',
  maxWorkers: 2,
  // Modules of earlier files stay in a worker's heap; collecting it then halts the proxies of process tests.
  workerIdleMemoryLimit: '500MB',
  testTimeout: 120_000,
}

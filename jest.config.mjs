// The ending of a test file's name selects its project; docs/test-suite.md says which to choose.
// swc compiles the sources, as ES modules.

const FOLDERS = ['client', 'recipes', 'dashboard', 'server', 'cli', 'testing', 'examples', 'test']

const defaults = {
  roots: FOLDERS.map((folder) => `<rootDir>/${folder}`),
  testEnvironment: '<rootDir>/test/support/jest/environment.mjs',
  extensionsToTreatAsEsm: ['.ts'],
  moduleNameMapper: { '^(\\.{1,2}/.*)\\.js$': '$1' },
  moduleFileExtensions: ['ts', 'js', 'mjs', 'cjs', 'json', 'node'],
  transform: {
    '^.+\\.ts$': [
      '@swc/jest',
      {
        jsc: { target: 'es2022', parser: { syntax: 'typescript' } },
        module: { type: 'es6' },
        sourceMaps: 'inline',
      },
    ],
  },
}

export default {
  projects: [
    { ...defaults, displayName: 'quick', testMatch: ['**/*.test.ts', '!**/*.{sim,slow}.test.ts'] },
    {
      ...defaults,
      displayName: 'sim',
      testMatch: ['**/*.sim.test.ts'],
      setupFilesAfterEnv: ['<rootDir>/test/support/jest/long-timeout.mjs'],
    },
    { ...defaults, displayName: 'slow', testMatch: ['**/*.slow.test.ts'] },
  ],
  globalSetup: '<rootDir>/test/support/jest/global-setup.mjs',
  maxWorkers: 2,
  // Modules of earlier files stay in a worker's heap; collecting it then halts the proxies of process tests.
  workerIdleMemoryLimit: '500MB',
  testTimeout: 120_000,
}

/**
 * A NestJS application with two jobs. Prints `ready`, and `<job> <second>` for each run. The
 * argument is the interval of the second job, in seconds.
 */

import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { ConclaveModule, Cron, currentRun } from '../../../recipes/adapters/nestjs/index.js'

const stepSeconds = process.argv[2]

class Jobs {
  steady() {
    console.log(`steady ${currentRun()!.scheduledMs / 1000}`)
  }
  changing() {
    console.log(`changing ${currentRun()!.scheduledMs / 1000}`)
  }
}
for (const [key, step] of Object.entries({ steady: 1, changing: stepSeconds }))
  Cron(`*/${step} * * * * *`)(
    Jobs.prototype,
    key,
    Object.getOwnPropertyDescriptor(Jobs.prototype, key)!,
  )

class AppModule {}
Module({ imports: [ConclaveModule.forRoot({ service: 'orders' })], providers: [Jobs] })(AppModule)

const app = await NestFactory.createApplicationContext(AppModule, { logger: ['error'] })
app.enableShutdownHooks()
console.log('ready')

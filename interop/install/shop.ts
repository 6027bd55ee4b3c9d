// Runs examples/shop as its README says, but on ephemeral ports.

import assert from 'node:assert/strict'
import { cpSync } from 'node:fs'
import { join } from 'node:path'

import { DaemonProcess, until } from '@tsq/testing'
import { TestPostgres } from '@tsq/testing/postgres'

import { repositoryFolder } from '../folders.ts'
import type { Machine } from './machine.ts'

const PATIENT = { timeoutMs: 60_000, everyMs: 50 }

/** @param machine with tsq, pg and zod installed in its project. */
export async function useShop(machine: Machine): Promise<void> {
  const folder = machine.folder.at('app/shop')
  cpSync(join(repositoryFolder, 'examples/shop'), folder, { recursive: true })
  await using postgres = await TestPostgres.start()
  let prefix = `cd '${folder}'; export DATABASE_URL='${postgres.url}'`
  const run = (command: string): Promise<string> => machine.run(`${prefix}; ${command}`)
  // DaemonProcess reads only standard error.
  const start = (command: string): DaemonProcess =>
    new DaemonProcess(['sh', '-c', `${prefix}; exec ${command} >&2`])
  const tsq = '../node_modules/.bin/tsq'

  const prints = (program: DaemonProcess, pattern: RegExp): Promise<void> =>
    until(`it prints ${pattern.source}`, () => pattern.test(program.output), PATIENT).catch(
      (error: Error) => assert.fail(`${error.message}\n${program.output}`),
    )

  await using cluster = start(`${tsq} up --base-port=0 --nsqadmin=false`)
  await prints(cluster, /tsq pub/)
  const lookupd = / nsqlookupd-1 .*http:\/\/(\S+)/.exec(cluster.output)![1]!
  prefix += ` TSQ_ADDRESS=${lookupd} TSQ_CLI_LOOKUPD_HTTP_ADDRESS=${lookupd}`
  const outbox = '--postgres-url="$DATABASE_URL" --table=tsq.outbox'
  assert.equal(await run('node setup.js && node setup.js'), 'ready\nready\n')
  await run(`tsq outbox create ${outbox}`)

  // These wait in the outbox until the relay starts.
  await run('node order.js ann@example.com 1200 && node order.js bob 800')
  await using relay = start(`${tsq} outbox relay ${outbox} --lookupd-http-address=${lookupd}`)
  await using worker = start('node worker.js')
  await prints(worker, /^sent the receipt for order 1 to ann@example\.com$/m)
  await run('tsq schedule run reports.nightly')
  await prints(worker, /^report of \d{4}-\S+Z: 2 orders, 2000 cents$/m)
  assert.match(
    await run('tsq dead list mail workers'),
    /1 dead letter\n.*rejected.*"to":"bob".*\n +bob is not an email address\n$/,
  )
  assert.match(await run('tsq find mail review-1'), /deferred/)
  await run('node refund.js 1')
  const isGone = async (): Promise<boolean> =>
    /no nsqd knows/.test(await run('tsq find mail review-1 2>&1 || true'))
  await until('the job is cancelled', isGone, PATIENT)

  assert.equal((await worker.stop()).code, 0, worker.output)
  assert.equal((await relay.stop()).code, 0, relay.output)
  await cluster.stop()
  assert.doesNotMatch(worker.output, /^(?!sent |report )./m)
  assert.doesNotMatch(relay.output, /WARNING|ERROR/)
}

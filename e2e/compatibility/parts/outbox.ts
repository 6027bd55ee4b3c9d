// The outbox tables, with pending rows and one that the relay has set aside.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import path from 'node:path'

import { DaemonProcess, TempFolder, until } from '@tsq/testing'
import { TestPostgres } from '@tsq/testing/postgres'

import {
  channelStats,
  commandOf,
  createChannel,
  peek,
  setSettings,
  startNsqd,
  THIS_CHECKOUT,
  tsq,
} from '../scenario.ts'

const TOO_BIG = 'x'.repeat(300)

export function sql(postgres: TestPostgres, ...args: string[]): string {
  const flags = ['--quiet', '--tuples-only', '--set=ON_ERROR_STOP=1']
  return execFileSync('psql', [...flags, ...args, postgres.url], { encoding: 'utf8' }).trim()
}

function startRelay(
  checkout: string,
  postgres: TestPostgres,
  nsqd: DaemonProcess,
  ...flags: string[]
): DaemonProcess {
  const addresses = [`--postgres-url=${postgres.url}`, `--nsqd-tcp-address=${nsqd.tcpAddress}`]
  const command = [process.execPath, commandOf(checkout), 'outbox', 'relay']
  return new DaemonProcess([...command, ...addresses, ...flags], [])
}

export async function writeOutbox(release: string, folder: string): Promise<void> {
  using scratch = new TempFolder('fixture')
  await using postgres = await TestPostgres.start()
  await using nsqd = await startNsqd(release, scratch.path)
  const insert = (values: string): string =>
    sql(
      postgres,
      `--command=INSERT INTO tsq_outbox (id, topic, key, body, body_bytes, headers, deliver_at) VALUES (${values})`,
    )
  tsq(release, ['outbox', 'create', `--postgres-url=${postgres.url}`])
  insert(`'failed', 'orders', 'ann', '${TOO_BIG}', NULL, NULL, NULL`)
  await using relay = startRelay(release, postgres, nsqd, '--max-msg-size=200')
  const failed = (): string => sql(postgres, '--command=SELECT id FROM tsq_outbox_failed')
  await until('the row is set aside', () => failed() === 'failed', { everyMs: 200 })
  await relay.stop()
  insert(`'text', 'orders', 'ann', 'paid', NULL, '{"trace":"x"}', NULL`)
  insert(`'bytes', 'orders', 'ann', NULL, '\\x6100', NULL, '2001-01-01Z'`)
  writeFileSync(
    path.join(folder, 'dump.sql'),
    execFileSync('pg_dump', ['--no-owner', postgres.url]),
  )
}

export async function checkOutbox(folder: string): Promise<void> {
  await using postgres = await TestPostgres.start()
  sql(postgres, `--file=${path.join(folder, 'dump.sql')}`)
  tsq(THIS_CHECKOUT, ['outbox', 'retry', '--yes', `--postgres-url=${postgres.url}`])
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder)
  await createChannel(nsqd, 'orders', 'billing')
  await setSettings(nsqd, 'topic=orders', { order_by: 'key' })
  await using relay = startRelay(THIS_CHECKOUT, postgres, nsqd)
  const depth = async (): Promise<unknown> => (await channelStats(nsqd, 'orders', 'billing'))?.depth
  await until('the rows are published', async () => (await depth()) === 3, { timeoutMs: 60_000 })
  await relay.stop()
  const messages = await peek(nsqd, 'orders', 'billing', 'waiting')
  assert.deepEqual(
    messages.map(({ body, headers }) => [body, headers]),
    [
      ['paid', { '##id': 'text', '##key': 'ann', trace: 'x' }],
      ['a\0', { '##id': 'bytes', '##key': 'ann' }],
      [TOO_BIG, { '##id': 'failed', '##key': 'ann' }],
    ],
  )
}

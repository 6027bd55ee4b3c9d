// What the stored-data fixtures contain, and how to run the commands of a checkout on them.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import path from 'node:path'

import { DaemonProcess } from '@tsq/testing'

export const FIXTURES = path.resolve(import.meta.dirname, '../../compatibility/fixtures')
export const THIS_CHECKOUT = path.resolve(import.meta.dirname, '../../..')
/** Long enough that nothing in a fixture comes due or expires. */
export const TEN_YEARS_MS = 3_650 * 86_400_000
export const ORDERS = Array.from({ length: 40 }, (_, id) =>
  JSON.stringify({ id, note: 'é'.repeat(100) }),
)
export const SETTINGS = {
  retain_for: '3650d',
  dedupe_by: 'json:/id',
  order_by: 'key',
  max_attempts: 1,
  max_depth: '20GB',
}
export const RECORDED = [
  { t: '1700000000000001000', cmd: 'PUB', topic: 'a', answer: 'OK', messages: [{ body: 'one' }] },
  {
    t: '1700000001000002000',
    cmd: 'MPUB',
    topic: 'b',
    answer: 'OK',
    messages: [{ body: 'two' }, { base64: '/wA=' }],
  },
  {
    t: '1700000002000003000',
    cmd: 'DPUB',
    topic: 'a',
    answer: 'E_INVALID',
    defer_ms: 5,
    messages: [{ body: 'three' }],
  },
  {
    t: '1700000003000004000',
    cmd: 'PUB_EXT',
    topic: 'a',
    answer: 'OK',
    messages: [{ headers: { trace: 'x' }, body: 'four' }],
  },
]

const commandOf = (checkout: string): string => path.join(checkout, 'packages/tsq/bin/tsq.js')

export function tsq(checkout: string, args: readonly string[], input = ''): string {
  return execFileSync(process.execPath, [commandOf(checkout), ...args], {
    input,
    encoding: 'utf8',
    stdio: 'pipe',
  })
}

export async function startNsqd(checkout: string, dataPath: string): Promise<DaemonProcess> {
  const nsqd = new DaemonProcess([
    process.execPath,
    commandOf(checkout),
    'nsqd',
    `--data-path=${dataPath}`,
    '--node-id=1',
    '--tcp-address=127.0.0.1:0',
    '--http-address=127.0.0.1:0',
    '--max-bytes-per-file=4096',
    `--max-req-timeout=${TEN_YEARS_MS}ms`,
  ])
  await nsqd.listening()
  return nsqd
}

/** @param store the flag that selects LevelDB's folder or a PostgreSQL database. */
export async function startFeeds(
  checkout: string,
  nsqd: DaemonProcess,
  store: string,
): Promise<DaemonProcess> {
  const feeds = new DaemonProcess(
    [
      process.execPath,
      commandOf(checkout),
      'feeds',
      store,
      `--config=${path.join(FIXTURES, 'feeds.toml')}`,
      `--nsqd-tcp-address=${nsqd.tcpAddress}`,
      '--http-address=127.0.0.1:0',
    ],
    ['HTTP'],
  )
  await feeds.listening()
  return feeds
}

export async function post(daemon: DaemonProcess, url: string, body?: string): Promise<void> {
  const { status, text } = await daemon.post(url, body)
  assert.ok(status < 300, `${url}: ${status} ${text}`)
}

export async function readFeed(
  feeds: DaemonProcess,
  feed: string,
): Promise<Record<string, unknown>[]> {
  return (
    JSON.parse(await feeds.get(`/api/v1.0/feed/${feed}`)) as { results: Record<string, unknown>[] }
  ).results
}

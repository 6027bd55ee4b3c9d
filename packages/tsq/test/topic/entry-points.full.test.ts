// The same settings through every entry point.

import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { test, type TestContext } from 'node:test'
import { gzipSync } from 'node:zlib'

import { createLogger, resolveOptions } from '@tsq/daemon'
import { Nsqadmin } from '@tsq/nsqadmin'
import { Nsqd, nsqdOptions, nsqdRules, SETTINGS } from '@tsq/nsqd'
import { TempFolder } from '@tsq/testing'

import { startNsqd, tsq } from '../support/tsq.ts'

type Settings = Readonly<Record<string, string | number>>
type Entry = 'file' | 'cluster init' | 'command' | 'route' | 'declaration' | 'web UI'

interface Outcome {
  readonly isAccepted: boolean
  /** The refusal, or the warnings. */
  readonly text: string
}

interface Row {
  readonly settings: Settings
  readonly suffix?: string
  readonly refusal?: RegExp
  readonly warning?: RegExp
  /** The entry points that differ by design, with what they do instead. */
  readonly except?: Partial<Record<Entry, Pick<Row, 'refusal' | 'warning'>>>
}

const FLAGS = 'max_req_timeout = "1h"\nmax_msg_timeout = "15m"\n'
const NO_UNIT = /max_delay=60000 has no unit/
const IN_FILE = { refusal: /partitions: applies to the whole cluster/ }

const ROWS: readonly Row[] = [
  { settings: { max_attempts: 5, retry: '1s..1m', fair_by: 'key', max_per_key: 2 } },
  { settings: { 'max-attempts': 9, 'max-reported-attempts': 5 } },
  { settings: { max_attemps: 5 }, refusal: /max_attemps: unknown, did you mean max_attempts\?/ },
  { settings: { max_depth: '10,000' }, refusal: /omit thousands separators/ },
  { settings: { ttl: '60' }, refusal: /add a unit, such as 60s/ },
  // The first problem does not hide the second.
  { settings: { rate: 'x', when_full: 'x' }, refusal: /rate=.*when_full=/s },
  {
    settings: { protected: 'yes' },
    suffix: '#ephemeral',
    refusal: /protected: an ephemeral topic or channel is deleted/,
  },
  { settings: { ttl: 3600 }, refusal: /add a unit, such as \\?"?3600s/ },
  // A command has only text, and refuses it without a unit.
  {
    settings: { max_delay: 60_000 },
    warning: NO_UNIT,
    except: { command: { refusal: /add a unit/ } },
  },
  {
    settings: { max_attempts: 9, max_reported_attempts: 0 },
    warning: /go-nsq and pynsq finish a message unprocessed/,
  },
  { settings: { max_per_key: 2 }, warning: /no effect without fair_by/ },
  { settings: { force_retry: 'yes' }, warning: /force_retry has no effect without retry/ },
  {
    settings: { track_ids: 'yes', dedupe_by: 'off' },
    warning: /track_ids has no effect with dedupe_by=off/,
  },
  { settings: { max_depth: 9 }, suffix: '.c.dead', warning: /does not refuse dead letters/ },
  { settings: { max_delay: '2h' }, warning: /limited to 1h by nsqd's --max-req-timeout/ },
  { settings: { max_run_time: '2h' }, warning: /limited to 15m by nsqd's --max-msg-timeout/ },
  {
    settings: { rate: 5, rate_scope: 'cluster' },
    warning: /needs the number of nodes in rate_nodes/,
    // A generated cluster replicates.
    except: { 'cluster init': {} },
  },
  // An operator's flags do not stop an application from starting.
  {
    settings: { retry: '1s..2h' },
    refusal: /retry=.*--max-req-timeout/,
    except: { declaration: { warning: /retry=1s..2h is limited to 1h/ } },
  },
  {
    settings: { partitions: 2 },
    refusal: /partitions: requires nsqd with --replicate-to/,
    except: {
      file: IN_FILE,
      'cluster init': IN_FILE,
      declaration: { warning: /partitions is not applied/ },
    },
  },
]

const query = (topic: string): string => `topic=${encodeURIComponent(topic)}`

function tomlOf(topic: string, settings: Settings): string {
  const lines = Object.entries({ match: topic, ...settings }).map(
    ([name, value]) => `${name} = ${JSON.stringify(value)}\n`,
  )
  return `${FLAGS}[[topics]]\n${lines.join('')}`
}

async function put(address: string, target: string, body: object): Promise<Outcome> {
  const response = await fetch(`http://${address}${target}`, {
    method: 'PUT',
    body: JSON.stringify(body),
  })
  const json = (await response.json()) as {
    message?: string
    warnings?: string[]
    results?: { ok: boolean }[]
  }
  const isAccepted = response.ok && (json.results ?? []).every(({ ok }) => ok)
  return { isAccepted, text: isAccepted ? json.warnings!.join('\n') : JSON.stringify(json) }
}

async function entryPoints(
  t: TestContext,
): Promise<Record<Entry, (topic: string, settings: Settings) => Promise<Outcome>>> {
  const folder = new TempFolder('entry-points')
  t.after(() => folder[Symbol.dispose]())
  const flags = { maxReqTimeoutMs: 3_600_000, maxMsgTimeoutMs: 900_000 }
  const { httpAddress: nsqd } = await startNsqd(t, 1, flags)
  const ui = await Nsqadmin.start({ httpAddress: '127.0.0.1:0', nsqdHttpAddresses: [nsqd] })
  t.after(() => ui.close())
  writeFileSync(folder.at('tsq.tgz'), gzipSync(''))
  mkdirSync(folder.at('data'))
  const cluster = [`--dir=${folder.at('cluster')}`, `--package=${folder.at('tsq.tgz')}`]
  await tsq('cluster', 'init', ...cluster, '--disk=50GB', 'a.example', 'b.example', 'c.example')
  return {
    async file(topic, settings) {
      writeFileSync(folder.at('nsqd.cfg'), tomlOf(topic, settings))
      const argv = [`--config=${folder.at('nsqd.cfg')}`, `--data-path=${folder.at('data')}`]
      const read = resolveOptions(nsqdOptions, { program: 'nsqd', argv, rules: nsqdRules, env: {} })
      if (read.kind !== 'options') return { isAccepted: false, text: JSON.stringify(read) }
      const log: string[] = []
      const logger = createLogger({ destination: { write: (line) => void log.push(line) } })
      const ports = { tcpAddress: '127.0.0.1:0', httpAddress: '' }
      await (await Nsqd.start({ ...read.values, ...ports }, logger)).close()
      return { isAccepted: true, text: log.filter((line) => line.includes('topics "')).join('') }
    },
    async 'cluster init'(topic, settings) {
      writeFileSync(folder.at('cluster/nsqd.extra.cfg'), tomlOf(topic, settings))
      const { code, err } = await tsq('cluster', 'init', ...cluster)
      return { isAccepted: code === 0, text: err }
    },
    async command(topic, settings) {
      const words = Object.entries(settings).map((pair) => pair.join('='))
      const address = `--nsqd-http-address=${nsqd}`
      await tsq('topic', 'create', topic, address)
      const { code, out, err } = await tsq('topic', 'set', topic, ...words, address)
      return { isAccepted: code === 0, text: code === 0 ? err : out + err }
    },
    route: (topic, settings) => put(nsqd, `/topic/settings?${query(topic)}`, settings),
    declaration: (topic, settings) =>
      put(nsqd, `/channel/declare?${query(topic)}&channel=c`, { settings }),
    async 'web UI'(topic, settings) {
      await fetch(`http://${nsqd}/topic/create?${query(topic)}`, { method: 'POST' })
      return put(ui.httpAddress, `/api/settings?${query(topic)}`, settings)
    },
  }
}

test('settings get the same refusals and warnings at every entry point', async (t) => {
  const entries = Object.entries(await entryPoints(t))
  // Every setting at once, so that none lacks validation anywhere.
  const invalid = Object.fromEntries(SETTINGS.map(({ name }) => [name, '?']))
  delete invalid['partitions']
  const everyName = new RegExp(Object.keys(invalid).join('=.*'), 's')
  let count = 0
  for (const row of [...ROWS, { settings: invalid, refusal: everyName } as Row]) {
    await t.test(JSON.stringify(row.settings).slice(0, 80), async () => {
      for (const [entry, apply] of entries) {
        const { refusal, warning } = row.except?.[entry as Entry] ?? row
        const { isAccepted, text } = await apply(`t${++count}${row.suffix ?? ''}`, row.settings)
        assert.equal(isAccepted, refusal === undefined, `${entry}: ${text}`)
        assert.match(text, refusal ?? warning ?? /^$/, `${entry}: ${text}`)
      }
    })
  }
})

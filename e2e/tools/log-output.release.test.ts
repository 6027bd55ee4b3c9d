// Every long-running program, started with outputs that cannot be written.

import assert from 'node:assert/strict'
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync, readdirSync, readFileSync } from 'node:fs'
import { test, type TestContext } from 'node:test'

import { findFreePort, LINUX_ONLY, NsqdProcess, scriptOf, TempFolder, until } from '@tsq/testing'

interface Surroundings {
  readonly folder: TempFolder
  readonly nsqd: NsqdProcess
  /** A free address. */
  readonly http: string
}

interface Program {
  readonly words: (around: Surroundings) => readonly string[]
  /** Whether it does its work, which proves that it has logged. */
  readonly works: (around: Surroundings) => Promise<boolean>
}

const ANY_TCP = '--tcp-address=127.0.0.1:0'

const countsLosses: Program['works'] = async ({ http }) => {
  const response = await fetch(`http://${http}/metrics`).catch(() => undefined)
  return /^process_log_lines_lost_total [1-9]/m.test((await response?.text()) ?? '')
}
const consumes: Program['works'] = async ({ nsqd }) => {
  const channel = await nsqd.channel('in', 'c')
  return (channel?.clients.length ?? 0) > 0
}
const source = ({ nsqd }: Surroundings): string[] => [
  `--nsqd-tcp-address=${nsqd.tcpAddress}`,
  '--topic=in',
  '--channel=c',
]

const PROGRAMS: Readonly<Record<string, Program>> = {
  nsqd: {
    words: ({ folder, http }) => [
      'nsqd',
      ANY_TCP,
      `--http-address=${http}`,
      `--data-path=${folder.path}`,
    ],
    works: async (around) => {
      if (!(await countsLosses(around))) return false
      const args = [scriptOf('tsq'), 'status', `--nsqd-http-address=${around.http}`]
      const text = await new Promise<string>((resolve) => {
        execFile(process.execPath, args, (_, stdout) => resolve(stdout))
      })
      assert.match(
        text.replace(/\s+/g, ' '),
        /cannot write its log \(E\w+.*\), and has lost \d+ log lines/,
      )
      return true
    },
  },
  nsqlookupd: {
    words: ({ http }) => ['nsqlookupd', ANY_TCP, `--http-address=${http}`, '--log-format=json'],
    works: countsLosses,
  },
  nsqadmin: {
    words: ({ nsqd, http }) => [
      'nsqadmin',
      `--http-address=${http}`,
      `--nsqd-http-address=${nsqd.httpAddress}`,
    ],
    works: countsLosses,
  },
  feeds: {
    words: ({ folder, nsqd, http }) => [
      'tsq',
      'feeds',
      `--http-address=${http}`,
      `--data-path=${folder.path}`,
      `--nsqd-tcp-address=${nsqd.tcpAddress}`,
    ],
    works: countsLosses,
  },
  'the outbox relay': {
    words: ({ folder, nsqd, http }) => [
      'tsq',
      'outbox',
      'relay',
      `--http-address=${http}`,
      `--postgres-url=postgres://app@localhost/db?host=${folder.path}`,
      `--nsqd-tcp-address=${nsqd.tcpAddress}`,
    ],
    works: countsLosses,
  },
  'tsq up': {
    words: ({ folder }) => ['tsq', 'up', `--data=${folder.path}`, '--base-port=0'],
    works: async ({ folder }) =>
      readdirSync(folder.path).includes('tsq-up.json') &&
      readFileSync(folder.at('tsq-up.json'), 'utf8').match(/"state": "up"/g)?.length === 3,
  },
  nsq_to_file: {
    words: (around) => ['nsq_to_file', ...source(around), `--output-dir=${around.folder.path}`],
    works: consumes,
  },
  nsq_to_http: {
    words: (around) => [
      'nsq_to_http',
      ...source(around),
      `--post=http://${around.nsqd.httpAddress}/pub?topic=out`,
    ],
    works: consumes,
  },
  nsq_to_nsq: {
    words: (around) => [
      'nsq_to_nsq',
      ...source(around),
      `--destination-nsqd-tcp-address=${around.nsqd.tcpAddress}`,
      '--destination-topic=out',
    ],
    works: consumes,
  },
  nsq_tail: { words: (around) => ['nsq_tail', ...source(around)], works: consumes },
}

function start(t: TestContext, words: readonly string[], output: string): ChildProcess {
  const target = output === 'a full disk' ? openSync('/dev/full', 'w') : 'pipe'
  const args = [scriptOf(words[0]!), ...words.slice(1)]
  const child = spawn(process.execPath, args, { stdio: ['ignore', target, target] })
  t.after(() => child.kill('SIGKILL'))
  if (typeof target === 'number') closeSync(target)
  child.stdout?.destroy()
  child.stderr?.destroy()
  return child
}

for (const [name, { words, works }] of Object.entries(PROGRAMS)) {
  test(`${name} works and stops cleanly without a log`, { skip: LINUX_ONLY }, async (t) => {
    for (const output of ['a full disk', 'a closed pipe']) {
      using folder = new TempFolder('log-output')
      await using nsqd = await NsqdProcess.start()
      const around = { folder, nsqd, http: `127.0.0.1:${await findFreePort()}` }
      const child = start(t, words(around), output)
      await until(`it works with ${output}`, () => {
        assert.equal(child.exitCode, null, output)
        return works(around)
      })
      child.kill('SIGTERM')
      assert.deepEqual(await once(child, 'exit'), [0, null], output)
    }
  })
}

test('a message that cannot be printed is not finished', { skip: LINUX_ONLY }, async () => {
  using folder = new TempFolder('log-output')
  await using nsqd = await NsqdProcess.start()
  await nsqd.createTopic('in', 'c')
  await nsqd.publish('in', 'longer than the file may grow')
  const stdout = openSync(folder.at('out'), 'w')
  const tail = [scriptOf('nsq_tail'), ...source({ folder, nsqd, http: '' }), '-n', '1']
  const child = spawn('prlimit', ['--fsize=5', process.execPath, ...tail], {
    stdio: ['ignore', stdout, 'ignore'],
  })
  closeSync(stdout)
  assert.deepEqual(await once(child, 'exit'), [1, null])
  await until('it waits again', async () => (await nsqd.channel('in', 'c'))?.depth === 1)
})

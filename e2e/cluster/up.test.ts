import assert from 'node:assert/strict'
import { execFile, execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { promisify } from 'node:util'
import { after, before as beforeAll, describe, it } from 'node:test'

import { Consumer, Producer } from '@tsq/client'
import { ipv6Missing, scriptOf, until, whyNoCapture } from '@tsq/testing'

import { type DaemonState, UpCluster } from './up-cluster.ts'

const TSQ = scriptOf('tsq')
const LIMIT_MS = 60_000
const run = promisify(execFile)

describe('tsq up', () => {
  let cluster: UpCluster

  function waitUntil(what: string, isSo: () => Promise<boolean> | boolean): Promise<void> {
    return until(`${what}\n${cluster.output}`, isSo, { timeoutMs: LIMIT_MS, everyMs: 50 })
  }

  beforeAll(async () => {
    cluster = await UpCluster.start((folder) => [
      '--nsqd=2',
      '--nsqlookupd=2',
      `--archive=${path.join(folder, 'archive')}`,
    ])
  })

  after(() => cluster[Symbol.asyncDispose]())

  it('reports every daemon as healthy', async () => {
    const { stdout } = await run(process.execPath, [TSQ, 'status', `--data=${cluster.folder}`])
    assert.equal(stdout.match(/ OK /g)?.length, 6, stdout)
  })

  it('refuses a second cluster over the folder', async () => {
    const again = run(process.execPath, [TSQ, 'up', `--data=${cluster.folder}`, '--base-port=0'])
    await assert.rejects(again, /is in use by another instance/)
  })

  it('delivers through a kill of each daemon in turn', async () => {
    const all = await cluster.daemons()
    const [nsqd] = all.filter(({ name }) => name.startsWith('nsqd-'))
    const lookupd = all
      .filter(({ name }) => name.startsWith('nsqlookupd-'))
      .map(({ host, http }) => `${host}:${http}`)
    const received = new Set<string>()
    await using producer = new Producer({ nsqd: `${nsqd!.host}:${nsqd!.tcp}` })
    await producer.publish('orders', 'makes the topic, with the channel of the archive alone')
    await using consumer = new Consumer({
      topic: 'orders',
      channel: 'billing',
      lookupd,
      lookupdPollIntervalMs: 200,
      maxInFlight: 100,
    })
    consumer.run((message) => {
      received.add(message.text())
    })
    await waitUntil('the consumer is there', () => consumer.stats.connections > 0)
    await producer.publish('orders', 'first')
    await waitUntil('the first message', () => received.has('first'))
    const sent: string[] = []
    for (const { name } of all) {
      const before = await cluster.daemon(name)
      process.kill(before.pid!, 'SIGKILL')
      await waitUntil(`${name} is up again`, async () => {
        const now = await cluster.daemon(name)
        return now.state === 'up' && now.restarts === before.restarts + 1
      })
      for (let i = 0; i < 50; i++) {
        const body = `${name} ${i}`
        await producer.publish('orders', body)
        sent.push(body)
      }
    }
    await waitUntil('every message', () => sent.every((body) => received.has(body)))
  })

  it('archives what was published', async () => {
    const archive = path.join(cluster.folder, 'archive')
    await waitUntil('the archive has a message', async () => {
      const files = (await readdir(archive)).filter((name) => name.startsWith('orders.'))
      const texts = await Promise.all(
        files.map((name) => readFile(path.join(archive, name), 'utf8')),
      )
      return texts.some((text) => text.split('\n').includes('archiver 49'))
    })
  })

  it('serves a web UI that lists every nsqd', async () => {
    const { host, http } = await cluster.daemon('nsqadmin')
    const response = await fetch(`http://${host}:${http}/api/nodes`)
    const { nodes } = (await response.json()) as { nodes: unknown[] }
    assert.equal(nodes.length, 2)
  })

  it('has traffic that tsq sniff can decode', { skip: whyNoCapture() }, async () => {
    const { host, tcp } = await cluster.daemon('nsqd-1')
    const sniff = spawn(process.execPath, [TSQ, 'sniff', `--port=${tcp}`, 'event == "pub"'])
    let seen = ''
    sniff.stdout.on('data', (bytes: Buffer) => (seen += bytes.toString()))
    try {
      const [stderr] = (await once(sniff.stderr, 'data')) as [Buffer]
      assert.match(stderr.toString(), /captures/)
      const words = [`--nsqd-tcp-address=${host}:${tcp}`, 'orders', 'seen on the wire']
      await run(process.execPath, [TSQ, 'pub', ...words])
      await waitUntil('the message', () => seen.includes('seen on the wire'))
      assert.match(seen, /orders +PUB/)
    } finally {
      sniff.kill()
    }
  })

  it('leaves a drained nsqd down', async () => {
    const { host, http, restarts } = await cluster.daemon('nsqd-2')
    const response = await fetch(`http://${host}:${http}/drain`, { method: 'POST' })
    assert.equal(response.status, 200)
    await waitUntil('the log has it', () => cluster.output.includes(' 200 POST /drain '))
    assert.doesNotMatch(cluster.output, / 200 GET \//, 'what only asks is left out of the log')
    await waitUntil(
      'nsqd-2 has ended',
      async () => (await cluster.daemon('nsqd-2')).state === 'ended',
    )
    assert.equal((await cluster.daemon('nsqd-2')).restarts, restarts)
  })

  it('stops on tsq down and leaves no process behind', async () => {
    const pids = (await cluster.daemons()).flatMap(({ pid }) => (pid === undefined ? [] : [pid]))
    const { stdout } = await run(process.execPath, [TSQ, 'down', `--data=${cluster.folder}`])
    assert.match(stdout, /the cluster is down/)
    for (const pid of pids) assert.throws(() => process.kill(pid, 0), /ESRCH/)
    await waitUntil('tsq up ended', () => cluster.exitCode !== null)
    assert.equal(cluster.exitCode, 0)
  })
})

describe('tsq up with three nsqd and an archive', () => {
  const TOPICS = Array.from({ length: 11 }, (_, i) => `topic-${i}`)
  const MESSAGES = 200_000
  let cluster: UpCluster

  beforeAll(async () => {
    cluster = await UpCluster.start((folder) => ['--nsqd=3', `--archive=${folder}/archive`])
  })

  after(() => cluster[Symbol.asyncDispose]())

  async function eachNsqd(): Promise<string[]> {
    const all = await cluster.daemons()
    return all
      .filter(({ name }) => name.startsWith('nsqd-'))
      .map(({ host, tcp }) => `${host}:${tcp}`)
  }

  it('prints a tail command that covers every nsqd', async () => {
    const [, line = ''] = /npx tsq (tail .*)/.exec(cluster.output) ?? []
    const tail = spawn(process.execPath, [TSQ, ...line.split(' ')], { stdio: 'pipe' })
    const output = { out: '', err: '' }
    tail.stdout.on('data', (bytes: Buffer) => (output.out += bytes.toString()))
    tail.stderr.on('data', (bytes: Buffer) => (output.err += bytes.toString()))
    try {
      await eventually('it is subscribed', () => output.err.match(/subscribed/g)?.length === 3)
      for (const nsqd of await eachNsqd()) {
        await run(process.execPath, [TSQ, 'pub', `--nsqd-tcp-address=${nsqd}`, 'greetings', nsqd])
      }
      const expected = (await eachNsqd()).toSorted()
      await eventually('three messages', () => output.out.trim().split('\n').length === 3)
      assert.deepEqual(output.out.trim().split('\n').toSorted(), expected)
    } finally {
      tail.kill()
    }
  })

  it('archives every message of new topics', async () => {
    const [nsqd = ''] = await eachNsqd()
    await using producer = new Producer({ nsqd, maxPendingMessages: MESSAGES })
    // Another channel that is created first must not take messages from the archive.
    await using consumer = new Consumer({ topic: TOPICS[0]!, channel: 'billing', nsqd })
    consumer.run(() => {})
    const bodies = Array.from({ length: MESSAGES }, (_, i) => `m${i}`)
    await Promise.all(bodies.map((body, i) => producer.publish(TOPICS[i % TOPICS.length]!, body)))
    const archive = path.join(cluster.folder, 'archive')
    const archived = async (): Promise<Set<string>> => {
      const files = (await readdir(archive)).filter((name) => name.startsWith('topic-'))
      const texts = await Promise.all(
        files.map((name) => readFile(path.join(archive, name), 'utf8')),
      )
      return new Set(texts.flatMap((text) => text.split('\n').filter((line) => line !== '')))
    }
    await until('every message is archived', async () => (await archived()).size === MESSAGES, {
      timeoutMs: LIMIT_MS,
      everyMs: 500,
    })
    const lines = cluster.output.split('\n').filter((line) => line.startsWith('archiver '))
    assert.ok(lines.length < 10, lines.join('\n'))
  })
})

/** Processes of this machine that have the text in their command line. */
function mentioning(text: string): string[] {
  return execFileSync('ps', ['-A', '-ww', '-o', 'args='], { encoding: 'utf8' })
    .split('\n')
    .filter((line) => line.includes(text))
}

function eventually(what: string, isSo: () => boolean): Promise<void> {
  return until(what, isSo, { timeoutMs: LIMIT_MS, everyMs: 50 })
}

async function withUp(
  flags: readonly string[],
  scenario: (up: ChildProcess, folder: string, output: () => string) => Promise<void>,
): Promise<void> {
  const folder = await mkdtemp(path.join(tmpdir(), 'tsq-up-'))
  const args = [TSQ, 'up', `--data=${folder}`, '--base-port=0', ...flags]
  const up = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  let output = ''
  up.stdout.on('data', (bytes: Buffer) => (output += bytes.toString()))
  try {
    await scenario(up, folder, () => output)
    await eventually('nothing is left', () => mentioning(folder).length === 0)
  } finally {
    if (up.exitCode === null) up.kill('SIGKILL')
    await rm(folder, { recursive: true, force: true })
  }
}

describe('signals to tsq up', () => {
  it('during startup stop it and its children', () =>
    withUp([], async (up, folder, output) => {
      await eventually('a first process', () => output().includes('nsqlookupd-1 is starting'))
      up.kill('SIGINT')
      await eventually('the end', () => up.exitCode !== null)
      assert.equal(up.exitCode, 0)
      assert.deepEqual(mentioning(folder), [])
    }))

  it(
    'that come twice kill what does not stop; --bind may be an IPv6 address',
    { skip: ipv6Missing() },
    () =>
      withUp(['--bind=::1', '--nsqadmin=false'], async (up, folder, output) => {
        await eventually('the cluster is up', () => output().includes('npx tsq pub'))
        assert.match(output(), /nsqd-1 +tcp \[::1\]:\d+ {2}http:\/\/\[::1\]:\d+/)
        const { stdout } = await run(process.execPath, [TSQ, 'status', `--data=${folder}`])
        assert.equal(stdout.match(/ OK /g)?.length, 2, stdout)
        const state = JSON.parse(readFileSync(path.join(folder, 'tsq-up.json'), 'utf8')) as {
          daemons: DaemonState[]
        }
        // A suspended process does not handle SIGTERM.
        process.kill(state.daemons.at(-1)!.pid!, 'SIGSTOP')
        // npm forwards the signal that the terminal has already sent. Two signals that are pending together merge, so the
        // second follows as soon as the first has been handled.
        let isForwarded = false
        up.stdout!.on('data', () => {
          if (!isForwarded && output().includes('again to kill')) isForwarded = up.kill('SIGINT')
        })
        up.kill('SIGINT')
        await eventually('it is stopping', () => isForwarded)
        await pause(600)
        assert.equal(up.exitCode, null)
        up.kill('SIGINT')
        await eventually('the end', () => up.exitCode !== null)
        assert.equal(up.exitCode, 1)
      }),
  )
})

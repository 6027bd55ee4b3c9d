// Decrypts TLS connections to a real nsqd with its key log.

import assert from 'node:assert/strict'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { after, suite, test } from 'node:test'

import { Consumer, Producer } from '@tsq/client'
import { damage, makeCertificates, Random, TempFolder } from '@tsq/testing'

import { KeyLog } from '../../src/nsq/tls/key-log.ts'
import { RECORD_HEADER_BYTES } from '../../src/nsq/tls/decryptor.ts'
import { pcap, pcapng } from '../support/files.ts'
import { onEthernet } from '../support/packets.ts'
import { segmentsOf } from '../support/traffic-segments.ts'
import { runVerb } from '../support/verbs.ts'
import { eventsOf, type EventCopy, type Step } from './support/conversation.ts'
import { TestNsqd } from './support/nsqd.ts'
import { Relay } from './support/relay.ts'
import { assertNoFalseEvents, truthIn } from './support/truth.ts'

/** This many bodies are published as one batch, and the rest singly. */
const BATCHED_BODIES = 200
const CIPHERS = {
  'TLS 1.3 with AES 128': ['TLSv1.3', 'TLS_AES_128_GCM_SHA256'],
  'TLS 1.3 with AES 256': ['TLSv1.3', 'TLS_AES_256_GCM_SHA384'],
  'TLS 1.3 with ChaCha20': ['TLSv1.3', 'TLS_CHACHA20_POLY1305_SHA256'],
  'TLS 1.2 with AES 128': ['TLSv1.2', 'ECDHE-ECDSA-AES128-GCM-SHA256'],
  'TLS 1.2 with AES 256': ['TLSv1.2', 'ECDHE-ECDSA-AES256-GCM-SHA384'],
  'TLS 1.2 with ChaCha20': ['TLSv1.2', 'ECDHE-ECDSA-CHACHA20-POLY1305'],
} as const
type Cipher = keyof typeof CIPHERS

interface Exchange {
  readonly steps: readonly Step[]
  readonly secrets: KeyLog
  readonly bodies: readonly string[]
}

void suite('TLS', async () => {
  const folder = new TempFolder('secrets')
  const file = folder.at('secrets.log')
  const { cert, key } = makeCertificates()
  const nsqd = await TestNsqd.start(
    `--tls-cert=${cert}`,
    `--tls-key=${key}`,
    `--tls-keylog=${file}`,
  )
  after(async () => {
    await nsqd[Symbol.asyncDispose]()
    folder[Symbol.dispose]()
  })
  let topics = 0

  /** Records the traffic of a producer and a consumer. */
  async function recordTraffic(
    cipher: Cipher,
    settings: { readonly [name: string]: boolean } = {},
  ): Promise<Exchange> {
    await using relay = await Relay.open(nsqd.process.tcpPort)
    const [version, ciphers] = CIPHERS[cipher]
    const tls = { rejectUnauthorized: false, minVersion: version, maxVersion: version, ciphers }
    const common = { nsqd: relay.address, tls, ...settings }
    const topic = `secret-${++topics}`
    const bodies = Array.from({ length: 300 }, (_, n) => `${n} `.repeat(n % 50 || 9_000))
    const producer = new Producer(common)
    await producer.publishMany(topic, bodies.slice(0, BATCHED_BODIES))
    for (const body of bodies.slice(BATCHED_BODIES)) await producer.publish(topic, body)
    await producer.close()
    const consumer = new Consumer({ topic, channel: 'c', ...common })
    let left = bodies.length
    await new Promise<void>((resolve) => {
      consumer.run(() => {
        left -= 1
        if (left === 0) setImmediate(resolve)
      })
    })
    await consumer.close()
    await relay[Symbol.asyncDispose]()
    const secrets = new KeyLog()
    secrets.add(readFileSync(file, 'latin1'))
    return { steps: relay.steps, secrets, bodies }
  }

  for (const cipher of Object.keys(CIPHERS) as Cipher[]) {
    await test(`${cipher} is decrypted`, async () => {
      const sent = await recordTraffic(cipher)
      const events = eventsOf(sent.steps, { secrets: sent.secrets })
      assertAll(events, sent)
      const [first] = events.filter(({ kind }) => kind === 'encrypted')
      assert.deepEqual([first!.reason, first!.text], [cipher.slice(0, 7), 'decrypted'])
    })
  }

  for (const compression of ['snappy', 'deflate']) {
    for (const cipher of ['TLS 1.3 with AES 256', 'TLS 1.2 with AES 128'] as const) {
      await test(`${compression} inside ${cipher} is decoded`, async () => {
        const sent = await recordTraffic(cipher, { [compression]: true })
        assertAll(eventsOf(sent.steps, { secrets: sent.secrets }), sent)
      })
    }
  }

  await test('without its secrets, a connection is only reported as encrypted', async () => {
    const { steps } = await recordTraffic('TLS 1.3 with AES 256')
    const kinds = (secrets?: KeyLog): string[] =>
      eventsOf(steps, { secrets })
        .filter(({ connection }) => connection === 1)
        .map(({ kind, text = '' }) => [kind, text].join(' ').trim())
    const encrypted = 'encrypted encrypted from here on'
    assert.deepEqual(kinds(), ['open', 'identify', 'ok', encrypted, 'close'])
    const others = new KeyLog()
    others.add(`CLIENT_RANDOM ${'ab'.repeat(32)} ${'cd'.repeat(48)}\n`)
    assert.match(kinds(others)[3]!, /no matching key in the key log$/)
  })

  await test('secrets may reach the key log after the records that need them', async () => {
    const sent = await recordTraffic('TLS 1.3 with AES 256')
    const lines = readFileSync(file, 'latin1').split(/(?<=\n)/)
    const late = new KeyLog()
    let asked = 0
    late.follow(() => (++asked % 5 === 0 ? lines.splice(0, 3).join('') : ''))
    assertAll(eventsOf(sent.steps, { secrets: late }), sent)
  })

  await test('however the bytes are split, the events are the same', async () => {
    const { steps, secrets } = await recordTraffic('TLS 1.3 with ChaCha20')
    const whole = eventsOf(steps, { secrets })
    const random = new Random(1)
    for (const most of [1, 7, 3_000]) {
      const cut = steps.flatMap((step) => split(step, () => random.between(1, most)))
      assert.deepEqual(eventsOf(cut, { secrets }), whole)
    }
  })

  await test('tsq sniff and tsq record take the secrets from a file, or from the capture', async () => {
    const { steps } = await recordTraffic('TLS 1.3 with AES 256')
    const sent = steps.filter(({ connection, what }) => connection === 1 && Buffer.isBuffer(what))
    const packets = onEthernet(segmentsOf(sent.flatMap((step) => split(step, () => 1_448))))
    const lines = await sniff([`--tls-keylog=${file}`], pcap(packets))
    assert.equal(lines.length, 1 + 300 - BATCHED_BODIES)
    const secrets = readFileSync(file, 'latin1')
    assert.deepEqual(await sniff([], pcapng(packets, { secrets })), lines)
    assert.deepEqual(await sniff([], pcap(packets)), [])

    const capture = folder.at('secret.pcap')
    writeFileSync(capture, pcap(packets))
    const record = async (keyLog: string, output: string): Promise<string> =>
      (await runVerb(['record', `--tls-keylog=${keyLog}`, `--output=${output}`, capture])).stderr
    const output = folder.at('secret.tsqrec')
    assert.match(await record(folder.at('missing'), output), /missing: no such file/)
    assert.ok(!existsSync(output))
    assert.match(await record(file, output), /^tsq record: 300 messages/)
  })

  await test('random corruption causes no exception', async () => {
    const { steps, secrets } = await recordTraffic('TLS 1.3 with AES 256', { snappy: true })
    const random = new Random(4)
    for (let run = 0; run < 30; run++) {
      const worse = steps.map(({ what, ...step }): Step => {
        const isHit = Buffer.isBuffer(what) && random.chance(0.02)
        return { ...step, what: isHit ? damage(random, what) : what }
      })
      assert.ok(eventsOf(worse, { secrets }).length > 2)
    }
  })

  await test('a false record header does not stall the resync', async () => {
    const { steps, secrets } = await recordTraffic('TLS 1.2 with AES 128')
    const mine = steps.filter(({ connection, side }) => connection === 1 && side === 'client')
    /** Replaces the 100th command from the end with a hole, followed by `rest`. */
    const pubsWith = (rest: Buffer): EventCopy[] => {
      const damaged = steps.flatMap((step): Step[] => {
        const { what } = step
        if (step !== mine.at(-100) || !Buffer.isBuffer(what)) return [step]
        return [
          { ...step, what: { hole: what.length } },
          { ...step, what: rest },
        ]
      })
      return eventsOf(damaged, { secrets }).filter(({ kind }) => kind === 'pub')
    }
    const pubs = pubsWith(Buffer.alloc(RECORD_HEADER_BYTES))
    assert.ok(pubs.length > 90)
    assert.deepEqual(pubsWith(Buffer.from([23, 3, 3, 0x40, 0])), pubs)
  })

  for (const cipher of ['TLS 1.3 with AES 256', 'TLS 1.2 with AES 128'] as const) {
    await test(`${cipher} with holes reports no false event, and most real ones`, async () => {
      const { steps, secrets } = await recordTraffic(cipher)
      const truth = truthIn(eventsOf(steps, { secrets }))
      const random = new Random(2)
      let reported = 0
      const RUNS = 20
      for (let run = 0; run < RUNS; run++) {
        const damaged = steps
          .flatMap((step) => split(step, () => 1_448))
          .map((step): Step => {
            const { what } = step
            return Buffer.isBuffer(what) && random.chance(0.01)
              ? { ...step, what: { hole: what.length } }
              : step
          })
        const events = eventsOf(damaged, { secrets })
        // The key cannot be found if the handshake is missing.
        const whole = events.filter(
          ({ kind, isWhole }) => kind !== 'encrypted' && isWhole !== false,
        )
        assertNoFalseEvents(whole, truth, `run ${run}`)
        reported += events.filter(({ kind }) => kind === 'deliver').length
      }
      assert.ok(reported > RUNS * 150, `only ${reported / RUNS} of 300 deliveries were reported`)
    })
  }
})

function split(step: Step, size: () => number): Step[] {
  const { what } = step
  if (!Buffer.isBuffer(what)) return [step]
  const parts: Step[] = []
  for (let from = 0; from < what.length;) {
    const to = from + size()
    parts.push({ ...step, what: what.subarray(from, to) })
    from = to
  }
  return parts
}

function assertAll(events: readonly EventCopy[], { bodies }: Exchange): void {
  const of = (kind: string): EventCopy[] => events.filter((event) => event.kind === kind)
  assert.deepEqual([of('desync'), of('error')], [[], []])
  assert.deepEqual(
    of('deliver')
      .map(({ body }) => String(body))
      .toSorted(),
    bodies.toSorted(),
  )
  assert.equal(of('fin').length, bodies.length)
  assert.equal(
    of('ok').filter(({ command }) => command === 'PUB').length,
    bodies.length - BATCHED_BODIES,
  )
}

async function sniff(words: readonly string[], capture: Buffer): Promise<string[]> {
  const { stdout, stderr } = await runVerb(['sniff', ...words, '-', 'event == "pub"'], capture)
  assert.match(stderr, /capture complete|encrypted with TLS/)
  return stdout.split('\n').slice(0, -1)
}

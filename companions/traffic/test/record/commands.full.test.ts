import assert from 'node:assert/strict'
import { readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { Client, TempFolder } from '@tsq/testing'

import { TestNsqd } from '../nsq/support/nsqd.ts'
import { pcap } from '../support/files.ts'
import { sampleCapture } from '../support/sample-capture.ts'
import { runVerb } from '../support/verbs.ts'

async function run(...words: readonly string[]) {
  const { stdout, stderr, status } = await runVerb(words)
  return { lines: stdout.split('\n').slice(0, -1), stderr, status }
}

/** Records the sample capture: one message, and then a batch of two. */
async function recorded(folder: TempFolder): Promise<string> {
  writeFileSync(folder.at('sample.pcap'), pcap(sampleCapture()))
  const output = folder.at('sample.tsqrec')
  const { status, stderr } = await run('record', `--output=${output}`, folder.at('sample.pcap'))
  assert.deepEqual(stderr.split('\n'), [
    `tsq record: 3 messages, 29 B, in ${output}`,
    'tsq record: capture complete: 29 packets, 498 of 498 payload bytes decoded',
    '',
  ])
  assert.equal(status, 0)
  return output
}

test('a capture is recorded, and info and cat show its contents', async () => {
  using folder = new TempFolder('record')
  const file = await recorded(folder)
  const info = await run('recording', 'info', file)
  assert.match(
    info.lines.join('\n'),
    /^topic +messages +size +refused\norders +3 +29 B +0\n3 messages on 1 connection: 20/,
  )
  const lines = (await run('recording', 'cat', file)).lines.map(
    (line) => JSON.parse(line) as object,
  )
  assert.deepEqual(
    lines.map((line) => Object.fromEntries(Object.entries(line).slice(4))),
    [
      {
        client_id: 'shop',
        topic: 'orders',
        cmd: 'PUB',
        answer: 'OK',
        messages: [{ body: '{"name":"ann"}' }],
      },
      {
        client_id: 'shop',
        topic: 'orders',
        cmd: 'MPUB',
        answer: 'OK',
        messages: [{ body: 'b' }, { body: 'cc' }],
      },
    ],
  )
})

test('publishes that the filter rejects are not recorded', async () => {
  using folder = new TempFolder('record')
  writeFileSync(folder.at('sample.pcap'), pcap(sampleCapture()))
  const output = `--output=${folder.at('part.tsqrec')}`
  const { stderr } = await run(
    'record',
    output,
    folder.at('sample.pcap'),
    'body.json.name == "ann"',
  )
  assert.match(stderr, /1 message, 14 B/)
  assert.ok(!readFileSync(folder.at('part.tsqrec')).includes('cc'))
})

test('cut keeps part of a recording, and verify detects truncation', async () => {
  using folder = new TempFolder('record')
  const file = await recorded(folder)
  assert.equal((await run('recording', 'verify', file)).status, 0)
  const part = folder.at('part.tsqrec')
  assert.equal((await run('recording', 'cut', `--output=${part}`, '--skip=100us', file)).status, 0)
  assert.equal((await run('recording', 'cat', part)).lines.length, 1)
  truncateSync(file, readFileSync(file).length - 1)
  const { status, stderr } = await run('recording', 'verify', file)
  assert.equal(status, 1)
  assert.match(stderr, /the end is cut off/)
})

test('a recording and a capture are replayed to an nsqd', async () => {
  await using nsqd = await TestNsqd.start()
  using folder = new TempFolder('record')
  const to = `--to=${nsqd.process.tcpAddress}`
  const played = await run(
    'replay',
    to,
    '--speed=max',
    '--map=orders=copies',
    await recorded(folder),
  )
  assert.equal(played.status, 0, played.stderr)
  assert.match(played.lines.join('\n'), /copies +3 +29 B +2 +2 +0 +0 +0\n\n2 recorded, 0 left out/)
  assert.equal(
    (await run('replay', to, '--topics=ord.*', '--map=*=copies', folder.at('sample.pcap'))).status,
    0,
  )
  using client = await Client.open(nsqd.process.tcpAddress)
  await client.subscribe('copies', 'c', 10)
  const bodies = (await client.take(6)).map(({ text }) => text)
  assert.deepEqual(bodies.toSorted(), ['b', 'b', 'cc', 'cc', '{"name":"ann"}', '{"name":"ann"}'])
})

test('a --transform module changes or skips publishes', async () => {
  await using nsqd = await TestNsqd.start()
  using folder = new TempFolder('record')
  const module = folder.at('hide.mjs')
  writeFileSync(
    module,
    `export default ({ bodies, ...rest }) =>
      bodies.length > 1 ? null : { ...rest, topic: 'hidden', bodies: bodies.map((body) => body.toString().replace('ann', '***')) }`,
  )
  const to = `--to=${nsqd.process.tcpAddress}`
  const played = await run('replay', to, `--transform=${module}`, await recorded(folder))
  assert.match(played.lines.join('\n'), /2 recorded, 1 left out/)
  using client = await Client.open(nsqd.process.tcpAddress)
  await client.subscribe('hidden', 'c', 10)
  assert.equal((await client.take(1))[0]!.text, '{"name":"***"}')
})

test('--dry-run prints what would be published and how long it would take', async () => {
  using folder = new TempFolder('record')
  const { lines, status } = await run('replay', '--dry-run', '--speed=0.5', await recorded(folder))
  assert.equal(status, 0)
  assert.match(lines.join('\n'), /^topic +messages +size\norders +3 +29 B\n\n3 messages, 800 µs$/)
})

const INVALID_COMMANDS: readonly (readonly [
  words: readonly string[],
  status: number,
  text: RegExp,
])[] = [
  [['replay'], 2, /give a recording.*tsq channel seek/],
  [['replay', 'a'], 2, /missing target: give --to=host:port/],
  [['replay', '--to=127.0.0.1:1', '-'], 1, /cannot connect to nsqd at 127.0.0.1:1: .*ECONNREFUSED/],
  [['replay', '--dry-run', 'missing'], 1, /missing: no such file/],
  [['replay', '--map=a=b!', 'a'], 2, /b! is not a valid topic name/],
  [['recording'], 2, /missing or unknown command[^]*verify/],
  [['record', '--output=/nowhere/a', '-'], 1, /ENOENT/],
]
for (const [words, expected, text] of INVALID_COMMANDS) {
  test(`tsq ${words.join(' ')}`, async () => {
    const { status, stderr } = await run(...words)
    assert.match(stderr, text)
    assert.equal(status, expected)
  })
}

test('redacted fields appear nowhere in a recording', async () => {
  using folder = new TempFolder('record')
  writeFileSync(folder.at('sample.pcap'), pcap(sampleCapture()))
  const output = folder.at('redacted.tsqrec')
  const made = await run('record', '--redact=name', `--output=${output}`, folder.at('sample.pcap'))
  assert.equal(made.status, 0, made.stderr)
  const bytes = readFileSync(output)
  assert.ok(!bytes.includes('ann') && !bytes.includes('cc'))
  const bodies = (await run('recording', 'cat', output)).lines.flatMap((line) =>
    (JSON.parse(line) as { messages: { body: string }[] }).messages.map(({ body }) => body),
  )
  assert.deepEqual(bodies, ['{"name":"***"}', '***', '***'])
})

test('the output of cat is accepted as input, also after editing', async () => {
  using folder = new TempFolder('record')
  const file = await recorded(folder)
  const { lines } = await run('recording', 'cat', file)
  const changed = folder.at('changed.json')
  writeFileSync(changed, lines.join('\n').replace('ann', 'bob'))
  const back = folder.at('back.tsqrec')
  const cut = await run('recording', 'cut', `--output=${back}`, changed)
  assert.equal(cut.status, 0, cut.stderr)
  assert.deepEqual(
    (await run('recording', 'cat', back)).lines,
    lines.map((line) => line.replace('ann', 'bob')),
  )
  writeFileSync(changed, `${lines[0]}\n{"topic":"orders","t":"1","cmd":"PUB"}`)
  assert.match(
    (await run('recording', 'info', changed)).stderr,
    /changed.json: line 2: "t" must be/,
  )
})

test('verify rejects an empty file', async () => {
  using folder = new TempFolder('record')
  const empty = folder.at('empty.tsqrec')
  writeFileSync(empty, '')
  const { status, stderr } = await run('recording', 'verify', empty)
  assert.deepEqual([status, stderr], [1, `tsq recording verify: ${empty}: is empty\n`])
})

test('a truncated gzip recording is read up to the cut', async () => {
  using folder = new TempFolder('record')
  const packed = folder.at('packed.tsqrec.gz')
  const { lines } = await run('recording', 'cat', await recorded(folder))
  await run('recording', 'cut', `--output=${packed}`, folder.at('sample.tsqrec'))
  truncateSync(packed, statSync(packed).size - 4)
  assert.deepEqual((await run('recording', 'cat', packed)).lines, lines)
})

test('merge combines recordings and applies --filter', async () => {
  using folder = new TempFolder('record')
  const file = await recorded(folder)
  const both = folder.at('both.tsqrec')
  const flags = [`--output=${both}`, '--filter=cmd == "PUB"']
  const merged = await run('recording', 'merge', ...flags, file, folder.at('sample.pcap'))
  assert.match(merged.stderr, /wrote 2 publishes to/)
  assert.equal((await run('recording', 'cat', both)).lines.length, 2)
})

test('a copy of a recording has no secrets, unless it is told to keep them', async () => {
  using folder = new TempFolder('record')
  const { lines } = await run('recording', 'cat', await recorded(folder))
  const input = folder.at('secret.json')
  writeFileSync(input, lines.join('\n').replace('name', 'password'))
  for (const flags of [[], ['--keep-credentials']]) {
    const output = folder.at(`copy-${flags.length}.tsqrec`)
    const cut = await run('recording', 'cut', `--output=${output}`, ...flags, input)
    const cat = await run('recording', 'cat', ...flags, input)
    const isKept = flags.length > 0
    assert.equal(readFileSync(output).includes('"ann"'), isKept)
    assert.equal(cat.lines.join().includes('ann'), isKept)
    assert.equal(/were masked.*: password/.test(cut.stderr), !isKept)
  }
})

test('a secret in a message is neither recorded nor shown, unless it is to be kept', async () => {
  using folder = new TempFolder('record')
  const capture = folder.at('secret.pcap')
  const text = Buffer.from(pcap(sampleCapture())).toString('latin1')
  writeFileSync(capture, text.replaceAll('"name"', '"pass"'), 'latin1')
  for (const flags of [[], ['--keep-credentials']]) {
    const output = folder.at(`secret-${flags.length}.tsqrec`)
    const made = await run('record', `--output=${output}`, ...flags, capture)
    const shown = await run('sniff', ...flags, capture)
    const expected = flags.length > 0 ? '{"pass":"ann"}' : '{"pass":"***"}'
    assert.ok(readFileSync(output).includes(expected), made.stderr)
    assert.equal(shown.lines.filter((line) => line.includes(expected)).length, 2)
  }
})

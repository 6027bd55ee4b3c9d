// Live captures with scripts that imitate tcpdump and dumpcap, and with the real tcpdump where capturing is permitted.

import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { chmodSync, writeFileSync } from 'node:fs'
import { createServer as createHttpServer } from 'node:http'
import { connect, createServer } from 'node:net'
import { once } from 'node:events'
import path from 'node:path'
import { test } from 'node:test'

import { sized, TempFolder, whyNoCapture } from '@tsq/testing'

import { pcap, pcapng } from '../support/files.ts'
import { sampleCapture } from '../support/sample-capture.ts'

const SNIFF = path.resolve(import.meta.dirname, '../support/sniff.js')

/** Runs `tsq sniff` with only these programs on the PATH. */
function sniffWith(programs: Readonly<Record<string, string>>, words: readonly string[] = []) {
  using folder = new TempFolder('programs')
  writeFileSync(folder.at('sample.pcap'), pcap(sampleCapture()))
  writeFileSync(folder.at('sample.pcapng'), pcapng(sampleCapture(), { dropped: 3 }))
  for (const [name, script] of Object.entries(programs)) {
    writeFileSync(folder.at(name), `#!/bin/sh\ncd ${folder.path}\n${script}\n`)
    chmodSync(folder.at(name), 0o755)
  }
  const env = { ...process.env, PATH: folder.path, CAT: '/bin/cat' }
  const { stdout, stderr, status } = spawnSync(process.execPath, [SNIFF, ...words], {
    encoding: 'utf8',
    env,
  })
  return { lines: stdout.split('\n').slice(0, -1), stderr, status }
}

const TCPDUMP = `
echo 'tcpdump: listening on any, link-type EN10MB' >&2
$CAT sample.pcap
echo '29 packets captured
31 packets received by filter
2 packets dropped by kernel' >&2`
const FORBIDDEN = `
echo "tcpdump: any: You don't have permission to perform this capture on that device" >&2
exit 1`
const DUMPCAP = `
echo "Capturing on 'any'
File: -" >&2
$CAT sample.pcapng`

test("tcpdump's packets and drop count are reported", () => {
  const { lines, stderr, status } = sniffWith({ tcpdump: TCPDUMP })
  assert.equal(lines.length, 22)
  assert.match(stderr, /^tsq sniff: tcpdump captures "tcp port 4150 or tcp port 4151" on /)
  assert.match(stderr, /29 packets/)
  assert.match(stderr, /2 packets dropped by the capture/)
  assert.match(stderr, /tcpdump exited early/)
  assert.equal(status, 1)
})

test('subscriptions made before the capture are looked up in /stats', async () => {
  const client = {
    remote_address: '10.0.0.7:40002',
    client_id: 'bill',
    hostname: 'bill.example',
    user_agent: 'story/1.0',
    ready_count: 10,
  }
  const channels = [{ channel_name: 'billing', clients: [client] }]
  const stats = JSON.stringify({ topics: [{ topic_name: 'orders', channels }] })
  const server = createHttpServer((_request, response) => void response.end(stats))
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as { port: number }
  using folder = new TempFolder('programs')
  // The capture starts at the first delivery.
  writeFileSync(folder.at('sample.pcap'), pcap(sampleCapture().slice(-12)))
  writeFileSync(folder.at('tcpdump'), `#!/bin/sh\ncd ${folder.path}\n${TCPDUMP}\n`, { mode: 0o755 })
  const env = { ...process.env, PATH: folder.path, CAT: '/bin/cat' }
  const words = [SNIFF, `--nsqd-http-address=127.0.0.1:${port}`, 'event == "fin"']
  const child = spawn(process.execPath, words, { env, stdio: ['ignore', 'pipe', 'ignore'] })
  let output = ''
  child.stdout.on('data', (text: Buffer) => (output += text.toString()))
  await once(child, 'close')
  server.close()
  assert.match(output, /#1 bill 10\.0\.0\.7:40002 {2}orders\/billing {2}FIN +18a423ccc1669000/)
})

test('dumpcap is used if tcpdump lacks permission', () => {
  const { lines, stderr } = sniffWith({ tcpdump: FORBIDDEN, dumpcap: DUMPCAP })
  assert.equal(lines.length, 22)
  assert.match(stderr, /dumpcap captures/)
  assert.match(stderr, /3 packets dropped by the capture/)
})

const wrong: readonly (readonly [string, Record<string, string>, string[], RegExp])[] = [
  [
    'no program',
    {},
    [],
    /^tsq sniff: live capture needs tcpdump, which is not installed: \S+ install/,
  ],
  [
    'a wrong interface',
    { tcpdump: `echo 'tcpdump: eth77: No such device exists' >&2; exit 1` },
    ['-i=eth77'],
    /^tsq sniff: no such interface "eth77"; try -i=lo/,
  ],
  [
    'a wrong filter',
    { tcpdump: `echo "tcpdump: can't parse filter expression: syntax error" >&2; exit 1` },
    ['-bpf=tcp prt 1'],
    /^tsq sniff: cannot capture: tcpdump: can't parse filter expression: syntax error\n$/,
  ],
  [
    'no rights',
    { tcpdump: FORBIDDEN },
    [],
    process.getuid?.() === 0
      ? /--cap-add=NET_RAW/
      : /sudo tcpdump .*'\(tcp port 4150 or tcp port 4151\) or .*' \| tsq sniff -/,
  ],
]
for (const [name, programs, words, expected] of wrong) {
  test(`${name}: a one-line error gives the fix`, () => {
    const { stderr, status } = sniffWith(programs, words)
    assert.match(stderr, expected)
    assert.equal(stderr.trim().split('\n').length, 1)
    assert.equal(status, 1)
  })
}

test('real traffic of this machine is shown as it happens', { skip: whyNoCapture() }, async () => {
  await using server = createServer((socket) => void socket.resume()).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as { port: number }
  const child = spawn(process.execPath, [SNIFF, `--port=${port}`, '--json', 'event == "pub"'], {
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  await once(child.stderr, 'data')
  const client = connect(port, '127.0.0.1')
  client.write(Buffer.concat([Buffer.from('  V2PUB live\n'), sized('hello')]))
  const [line] = (await once(child.stdout, 'data')) as [Buffer]
  const { topic, body } = JSON.parse(line.toString()) as Record<string, unknown>
  assert.deepEqual({ topic, body }, { topic: 'live', body: 'hello' })
  client.destroy()
  child.kill('SIGINT')
  const [status] = (await once(child, 'exit')) as [number]
  assert.equal(status, 0)
})

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { test } from 'node:test'

import { commandFor, NsqdProcess, until } from '@tsq/testing'

/** An nsqd without free descriptors would not answer at all. */
const LIMIT = { timeout: 60_000 }
const LIMITED = ['sh', '-c', 'ulimit -n 256; exec "$0" "$@"']

test('idle connections leave descriptors for the log and for HTTP', LIMIT, async () => {
  const dataPath = mkdtempSync(path.join(tmpdir(), 'tsq-descriptors-'))
  const sockets: Socket[] = []
  const nsqd = new NsqdProcess({ dataPath, command: [...LIMITED, ...commandFor('nsqd')] })
  try {
    await nsqd.listening()
    for (let i = 0; i < 300; i++) {
      const socket = connect(nsqd.tcpPort, '127.0.0.1')
      socket.on('error', () => undefined)
      sockets.push(socket)
    }
    await Promise.all(sockets.map((socket) => once(socket, 'connect')))
    for (let i = 0; i < 40; i++) {
      const { status, text } = await nsqd.post(`/pub?topic=topic-${i}`, 'taken')
      assert.equal(status, 200, text)
    }
    assert.equal(await nsqd.get('/ping'), 'OK')
    assert.equal(nsqd.output.match(/TCP: refusing connections/g)?.length, 1)
  } finally {
    for (const socket of sockets) socket.destroy()
    await nsqd.end('SIGKILL')
    rmSync(dataPath, { recursive: true })
  }
})

test(
  'segments give back the descriptors that they have borrowed from connections',
  LIMIT,
  async (t) => {
    if (!existsSync('/proc/self/fd')) return t.skip('needs /proc')
    const command = [...LIMITED, ...commandFor('nsqd')]
    await using nsqd = await NsqdProcess.start({ command })
    const openCount = () => readdirSync(`/proc/${nsqd.pid}/fd`).length
    const own = openCount()
    for (let i = 0; i < 150; i++) await nsqd.publish(`topic-${i}`, 'taken')
    assert.ok(openCount() >= own + 150)
    for (let i = 0; i < 48; i++) {
      const socket = connect(nsqd.tcpPort, '127.0.0.1').on('error', () => undefined)
      t.after(() => socket.destroy())
      socket.write('  V2PUB topic-149\n\0\0\0\x01x')
      assert.match(String(await once(socket, 'data')), /OK$/)
    }
    await until('segments have their own 128 at most', () => openCount() <= own + 48 + 128 + 2)
  },
)

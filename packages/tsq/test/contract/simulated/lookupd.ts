// The real nsqlookupd on the simulated network, which tells servers apart by their host alone.

import { Server, Socket } from 'node:net'

import { Nsqlookupd } from '@tsq/nsqlookupd'

import { replace } from '../../simulation/event-loop.ts'
import type { Connection } from '../../simulation/network.ts'
import type { Process } from './process.ts'

const HTTP_HOST = '10.0.1.2'

export function startLookupd({ network, cleanup }: Process): Promise<Nsqlookupd> {
  let lastPort = 0
  function listen(this: Server, { host, port }: { host: string; port: number }): void {
    network.servers.set(host, {
      latencyMs: 1,
      accept: (connection) => this.emit('connection', socketOf(connection, ++lastPort)),
    })
    this.address = () => ({ address: host, family: 'IPv4', port })
    this.emit('listening')
  }
  replace(cleanup, Server.prototype, 'listen', listen)
  // These timers would count real time.
  replace(cleanup, Socket.prototype, 'setTimeout', function (this: Socket) {
    return this
  })
  return Nsqlookupd.start({
    tcpAddress: '10.0.1.1:1',
    httpAddress: `${HTTP_HOST}:2`,
    broadcastAddress: HTTP_HOST,
  })
}

/** The server's end of a connection. */
function socketOf(connection: Connection, remotePort: number): Socket {
  const socket = new Socket()
  Object.defineProperties(socket, {
    remoteAddress: { value: connection.remoteHost },
    remotePort: { value: remotePort },
  })
  socket._read = () => {}
  socket._writev = (chunks, done) => {
    const pieces = chunks.map(({ chunk }) => Buffer.from(chunk))
    connection.write(pieces, done)
  }
  socket._write = (chunk, encoding, done) => socket._writev!([{ chunk, encoding }], done)
  socket._final = (done) => {
    connection.end()
    done()
  }
  socket._destroy = (error, done) => {
    connection.destroy()
    done(error)
    process.nextTick(() => socket.emit('close', error !== null))
  }
  connection.start({
    onBytes: (bytes) => void socket.push(bytes),
    onEnd: () => void socket.push(null),
    onClosed: () => void socket.destroy(),
    onError: (error) => void socket.destroy(error),
    onBroken: () => void socket.destroy(),
  })
  return socket
}

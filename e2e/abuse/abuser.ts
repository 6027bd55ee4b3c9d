// The process that abuses an nsqd: node abuser.js <TCP port> <HTTP port> <abuse>… It reports when it starts, and runs
// until it is killed.

import { abuses } from './abuses/index.ts'

const [tcp, http, ...names] = process.argv.slice(2)
const nsqd = { tcp: Number(tcp), http: Number(http) }
const wanted = abuses.filter(({ name }) => names.includes(name))
// Each abuse prepares its payload before its first await.
const running = wanted.map((abuse) => abuse.run(nsqd))
process.send?.('begun')
// The nsqd may have exited. The parent process checks that.
await Promise.allSettled(running)

// Extends a capture from `traffic.js` by repeating it: node bench/dist/traffic/longer.js <capture> <longer one>
// --megabytes=10000

import { closeSync, openSync, readFileSync, writeSync } from 'node:fs'
import { parseArgs } from 'node:util'

const HEADER_BYTES = 24
const RECORD_BYTES = 16
const MICROSECONDS = 0xa1b2c3d4
/** Offsets of the last bytes of both IP addresses, after the Ethernet header. */
const ADDRESSES = [RECORD_BYTES + 29, RECORD_BYTES + 33]
/** Where the sequence and acknowledgement numbers are. */
const SEQUENCES = [RECORD_BYTES + 38, RECORD_BYTES + 42]
const SEQUENCE_STEP = 0x9e37_79b1

const { values, positionals } = parseArgs({
  options: { megabytes: { type: 'string', default: '10000' } },
  allowPositionals: true,
})
const [from, to] = positionals
if (from === undefined || to === undefined) {
  console.error(
    'usage: node bench/dist/traffic/longer.js <capture> <longer one> [--megabytes=10000]',
  )
  process.exit(2)
}
const capture = readFileSync(from)
if (capture.readUInt32LE(0) !== MICROSECONDS) throw new Error(`${from} is no capture of tcpdump`)

/** Where each packet begins. */
const packets: number[] = []
for (
  let at = HEADER_BYTES;
  at < capture.length;
  at += RECORD_BYTES + capture.readUInt32LE(at + 8)
) {
  packets.push(at)
}
const spanSeconds = capture.readUInt32LE(packets.at(-1)) - capture.readUInt32LE(packets[0]) + 1

const file = openSync(to, 'w')
writeSync(file, capture, 0, HEADER_BYTES)
const wanted = 1e6 * Number(values.megabytes)
const body = capture.subarray(HEADER_BYTES)
for (let written = HEADER_BYTES; written < wanted; written += body.length) {
  for (let done = 0; done < body.length;) done += writeSync(file, body, done)
  for (const at of packets) {
    capture.writeUInt32LE(capture.readUInt32LE(at) + spanSeconds, at)
    // Change the addresses, or the packets would look like retransmissions.
    for (const address of ADDRESSES) capture[at + address]! += 1
    // Change the sequence numbers, or the connections would look like the same ones behind a NAT.
    for (const number of SEQUENCES) {
      capture.writeUInt32BE((capture.readUInt32BE(at + number) + SEQUENCE_STEP) >>> 0, at + number)
    }
  }
}
closeSync(file)

// The fuzzing process: node main.js <dialect> <port> <seed> <answers>. It reports to its parent what it sent.

import { dialects, type PortName } from './dialects.ts'
import { sendAtRandom } from './sender.ts'

const [name, port, seed, responses] = process.argv.slice(2)
const dialect = dialects[name as PortName]
process.send?.(await sendAtRandom(Number(port), dialect, Number(seed), Number(responses)))
process.disconnect?.()

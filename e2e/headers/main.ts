// The long form: node e2e/dist/headers/main.js [messages] [seed]

import { longRunSeed, parseNumber } from '@tsq/testing'
import { readSideBySide } from './side-by-side.ts'

const [messages = 1_000_000, seed = longRunSeed()] = process.argv.slice(2).map(parseNumber)
process.stdout.write(`seed ${seed}\n`)
const start = performance.now()
await readSideBySide(messages, seed)
const seconds = Math.round((performance.now() - start) / 1_000)
process.stdout.write(`${messages} messages came to 8 consumers as they should, in ${seconds} s\n`)

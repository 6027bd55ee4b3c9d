// Loaded before nsqd. It puts the wall clock ahead by the milliseconds in the file CLOCK_FILE, which may change.

import { readFileSync } from 'node:fs'

const read = (): number => Number(readFileSync(process.env['CLOCK_FILE']!, 'utf8'))
const trueNow = Date.now.bind(Date)
let aheadMs = read()
setInterval(() => (aheadMs = read()), 100).unref()
Date.now = () => trueNow() + aheadMs

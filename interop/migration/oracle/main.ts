// Usage: main.js [first seed] [count]

import { checkSeed } from './compare.ts'

const [first = 1, count = 300] = process.argv.slice(2).map(Number)
if (!Number.isInteger(first) || !Number.isInteger(count) || count < 1) {
  throw new Error('usage: main.js [first seed] [count]')
}
let passed = 0
for (let seed = first; seed < first + count; seed++) {
  try {
    const { messages, badFiles, rescued } = await checkSeed(seed)
    console.log(`seed ${seed}: ${messages} messages, ${badFiles} .bad files, ${rescued} rescued`)
    passed += 1
  } catch (error) {
    console.error(`seed ${seed} failed:`, error)
    process.exitCode = 1
  }
}
console.log(`${passed} of ${count} seeds passed`)

// Prints the oracle's answers to the scripts that are given as a JSON array.

import type { Script } from '../script.ts'
import { askOracle } from './play.ts'
import { preload } from './preload.ts'

await preload()
const answers = []
for (const script of JSON.parse(process.argv[2]!) as Script[]) answers.push(await askOracle(script))
console.log(JSON.stringify(answers))

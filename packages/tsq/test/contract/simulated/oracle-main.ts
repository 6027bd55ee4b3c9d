// Prints the oracle's answers to the script that is given as JSON.

import type { Script } from '../script.ts'
import { askOracle } from './play.ts'
import { preload } from './preload.ts'

await preload()
console.log(JSON.stringify(await askOracle(JSON.parse(process.argv[2]!) as Script)))

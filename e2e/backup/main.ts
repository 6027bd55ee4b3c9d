// The long form: node e2e/dist/backup/main.js [rounds]

import { backUpUnderLoad } from './under-load.ts'

const rounds = Number(process.argv[2] ?? 20)
console.log(`${rounds} backups restored all ${await backUpUnderLoad(rounds)} pending messages`)

// fast-check with the seed of src/seed.ts. It is not compiled, so that the tests of @tsq/protocol, which
// this package depends on, can import it too.

import { configureGlobal } from 'fast-check'

configureGlobal({ seed: Number(process.env['TSQ_SEED'] || 1) })

export * from 'fast-check'

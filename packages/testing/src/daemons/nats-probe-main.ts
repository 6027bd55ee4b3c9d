// Runs the stream probe of nats-readiness.ts in a network namespace. Its argument is a `ProbeTarget` as JSON.

import { probeStreams, type ProbeTarget } from './nats-readiness.ts'

await probeStreams(JSON.parse(process.argv[2]!) as ProbeTarget)

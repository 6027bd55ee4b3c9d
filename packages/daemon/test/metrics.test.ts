import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Metrics } from '../src/index.ts'

test("metrics are written in Prometheus' text format", () => {
  const metrics = new Metrics()
  metrics.gauge({ name: 'depth', help: 'messages that wait', read: () => 3 })
  metrics.counter({
    name: 'errors_total',
    help: 'errors',
    labelNames: ['code', 'peer'],
    read: () => [
      [['E_BAD', 'a "quoted" \\ name\n'], 1],
      [['E_INVALID', ''], 0.5],
    ],
  })
  metrics.gauge({ name: 'none', help: 'nothing yet', labelNames: ['topic'], read: () => [] })
  metrics.histogram({
    name: 'sync_seconds',
    help: 'syncs',
    read: () => ({ count: 4, sumMs: 1500, countsUpTo: (bounds) => bounds.map((_, i) => i % 4) }),
  })
  const text = [...metrics.lines()].join('')
  const [start] = text.split('sync_seconds_bucket{le="0.005"}')
  assert.equal(
    start,
    `# HELP depth messages that wait
# TYPE depth gauge
depth 3

# HELP errors_total errors
# TYPE errors_total counter
errors_total{code="E_BAD",peer="a \\"quoted\\" \\\\ name\\n"} 1
errors_total{code="E_INVALID",peer=""} 0.5

# HELP none nothing yet
# TYPE none gauge

# HELP sync_seconds syncs
# TYPE sync_seconds histogram
sync_seconds_bucket{le="0.0005"} 0
sync_seconds_bucket{le="0.001"} 1
`,
  )
  assert.ok(
    text.endsWith('sync_seconds_bucket{le="+Inf"} 4\nsync_seconds_sum 1.5\nsync_seconds_count 4\n'),
  )
})

// What Podman's Docker API needs of the Compose files. containers/compose.release.test.ts runs them.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { composeMissing, composeServices } from './compose.ts'

for (const file of ['single.yaml', 'replicated.yaml']) {
  test(`${file} sets what Podman would get wrong`, { skip: composeMissing() }, () => {
    for (const [name, service] of Object.entries(
      composeServices(file, '--profile=monitoring', '--profile=balancer'),
    )) {
      assert.ok(service.stop_grace_period, `Podman would kill ${name} without a grace period`)
      for (const word of service.healthcheck?.test ?? []) {
        assert.doesNotMatch(word, / /, `Podman would split this word of ${name}'s health check`)
      }
    }
  })
}

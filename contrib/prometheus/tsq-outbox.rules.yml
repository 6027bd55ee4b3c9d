# Alerts on the /metrics of `tsq outbox relay` (docs/reference/metrics.md). Scrape all relays of an outbox in a job named `outbox`.
#
#   rule_files: [tsq-outbox.rules.yml]
#
# nsqd knows nothing of a row until a relay has published it, so neither `tsq status` nor nsqd's alerts notice these problems.
# `runbook_url` is relative to tsq's repository: prefix it with the address of your copy.
#
# After adjusting the limits, run `promtool test rules tsq-outbox.rules.test.yml`.

groups:
  - name: tsq-outbox
    rules:
      - alert: OutboxHasNoRelay
        # A relay that is down has no outbox_active, so its `up` stands in as 0.
        expr: max by (job) (outbox_active or 0 * up{job="outbox"}) == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: No relay publishes the rows of the outbox
          next: Check that a relay is running. Its /ready and its log say what it cannot reach.
          runbook_url: docs/guides/run/monitoring.md#the-outbox-relay

      - alert: OutboxLags
        # The lag is NaN while a relay cannot measure it, and only NaN differs from itself.
        expr: >-
          (max by (job) (outbox_lag_seconds) > 60
          or max by (job) (outbox_lag_seconds) != max by (job) (outbox_lag_seconds))
          unless on (job) ALERTS{alertname="OutboxHasNoRelay"}
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Rows wait in the outbox for over a minute, or cannot be read
          next: The log of the active relay names the cause.
          runbook_url: docs/guides/run/monitoring.md#the-outbox-relay

      - alert: OutboxHasFailedRows
        expr: max by (job) (outbox_failed_rows) > 0
        labels: { severity: warning }
        annotations:
          summary: Rows of the outbox were set aside
          next: '`tsq outbox status` lists them with the reasons.'
          runbook_url: docs/guides/build/outbox.md#rows-that-are-set-aside

rule_files: [tsq-outbox.rules.yml]
evaluation_interval: 1m

tests:
  - name: a standby that is down or cannot measure raises nothing
    interval: 1m
    input_series:
      - { series: 'up{job="outbox",instance="a"}', values: 1x10 }
      - { series: 'up{job="outbox",instance="b"}', values: 0x10 }
      - { series: 'outbox_active{job="outbox",instance="a"}', values: 1x10 }
      - { series: 'outbox_lag_seconds{job="outbox",instance="a"}', values: 0x10 }
      - { series: 'outbox_lag_seconds{job="outbox",instance="c"}', values: NaN NaN NaN NaN NaN NaN }
      - { series: 'outbox_failed_rows{job="outbox",instance="a"}', values: 0x10 }
    promql_expr_test:
      - { expr: ALERTS, eval_time: 5m, exp_samples: [] }

  - name: all relays are down
    interval: 1m
    input_series:
      - { series: 'up{job="outbox",instance="a"}', values: 0x10 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="OutboxHasNoRelay"}', value: 1 }]

  - name: all relays stand by, which explains the lag
    interval: 1m
    input_series:
      - { series: 'outbox_active{job="outbox",instance="a"}', values: 0x10 }
      - { series: 'outbox_lag_seconds{job="outbox",instance="a"}', values: 0+60x10 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 9m
        exp_samples: [{ labels: '{alertname="OutboxHasNoRelay"}', value: 1 }]

  - name: rows wait, and some were set aside
    interval: 1m
    input_series:
      - { series: 'outbox_active{job="outbox",instance="a"}', values: 1x10 }
      - { series: 'outbox_lag_seconds{job="outbox",instance="a"}', values: 0+60x10 }
      - { series: 'outbox_failed_rows{job="outbox",instance="a"}', values: 2x10 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 9m
        exp_samples:
          - { labels: '{alertname="OutboxLags"}', value: 1 }
          - { labels: '{alertname="OutboxHasFailedRows"}', value: 1 }

  - name: no relay can measure the lag
    interval: 1m
    input_series:
      - { series: 'outbox_active{job="outbox",instance="a"}', values: 1x10 }
      - { series: 'outbox_lag_seconds{job="outbox",instance="a"}', values: NaN NaN NaN NaN NaN NaN }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="OutboxLags"}', value: 1 }]

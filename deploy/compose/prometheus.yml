global:
  scrape_interval: 15s

rule_files: [tsq-nsqd.rules.yml]

scrape_configs:
  - job_name: nsqd
    file_sd_configs:
      - files: [targets.yml]

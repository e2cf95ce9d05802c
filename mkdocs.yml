site_name: longvideo-bench
site_description: A benchmark for long text-to-video generation
use_directory_urls: false # so that the built site also opens from disk; only search needs a server
hooks: [docs/hooks.py]
exclude_docs: |
  /hooks.py
  /metric-cards/breaks.md
  __pycache__/

validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

theme:
  name: material
  font: false
  features: [content.code.copy, navigation.footer, navigation.tabs, search.highlight, toc.integrate]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: { icon: material/weather-night, name: Switch to dark mode }
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: { icon: material/weather-sunny, name: Switch to light mode }

extra_css: [assets/site.css]
extra_javascript: [https://cdn.jsdelivr.net/npm/mathjax@3.2.2/es5/tex-mml-chtml.js]

markdown_extensions:
  - pymdownx.arithmatex: { generic: true }
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      toc_depth: 3
      slugify: !!python/object/apply:pymdownx.slugs.slugify { kwds: { case: lower } } # the same anchors as on GitHub

plugins:
  - search
  - mkdocstrings:
      handlers:
        python:
          paths: [.]
          options:
            docstring_options: { warn_unknown_params: false, warn_missing_types: false }
            extensions: ["docs/hooks.py:DoctestExamples"]
            filters: ["!^_"]
            heading_level: 3
            members_order: source
            separate_signature: true
            show_root_heading: true
            show_source: false

nav:
  - Home: index.md
  - Start here:
      - installation.md
      - guides/table-1.md
      - guides/add-a-method.md
      - guides/score-your-videos.md
      - guides/read-the-report.md
  - More guides:
      - guides/pretrained-models.md
      - guides/other-models.md
      - guides/wrap-a-repository.md
      - guides/gpus.md
      - guides/scaling.md
      - guides/regression-gate.md
      - guides/monitor-training.md
      - guides/train-streaming-t2v.md
      - guides/human-evaluation.md
      - guides/paper-table.md
      - guides/ablation-table.md
      - guides/published-tables.md
      - guides/measure-vbench-long.md
      - guides/export-videos.md
      - guides/add-a-metric.md
      - troubleshooting.md
      - upgrading.md
  - Reference:
      - reference/metrics.md
      - Metric cards: # docs/hooks.py appends the cards
          - Synthetic tests: metric-cards/README.md
          - All responses: metric-cards/responses.md
          - Drift: metric-cards/drift.md
          - Optical flow: metric-cards/flow.md
      - reference/validation-status.md
      - reference/ranking-rules.md
      - reference/statistics.md
      - reference/input-formats.md
      - reference/output-files.md
      - reference/results-folders.md
      - reference/profiles.md
      - reference/plugins.md
      - reference/prompt-sets.md
      - reference/cli.md
      - reference/python-api.md
      - interface.md
  - Studies:
      - studies/toy-benchmark.md
      - studies/streaming-t2v.md
  - Development:
      - changelog.md
      - releases.md
      - contributing.md
      - architecture.md
      - tests.md
      - golden-data.md

# Settings of MkDocs.  site/build adds the navigation.
site_name: risk_alert
docs_dir: pages
use_directory_urls: false
theme:
  name: readthedocs
  highlightjs: false
  navigation_depth: 2
extra_css:
  - site/style.css
markdown_extensions:
  - toc:
      permalink: true

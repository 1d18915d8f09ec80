"""The dashboards and rules as users receive them."""

import json
from pathlib import Path

import yaml

ROOT = Path(__file__).resolve().parents[3]
RULE_FILE = ROOT / "helm/orbit/rules/alerts.yaml"
ALERTS = {rule["alert"]: rule for group in yaml.safe_load(RULE_FILE.read_text())["groups"] for rule in group["rules"]}
DASHBOARDS = {file.stem: json.loads(file.read_text()) for file in sorted(ROOT.glob("helm/orbit/dashboards/*.json"))}

"""Clients generated as docs/api.md says. Compiling them checks all operations, not only those of the scenario."""

import os
import shutil

from scenario import CLIENTS, TOOLS, drive, run


def generate(document, directory, *options):
    generator = ["java", "-XX:TieredStopAtLevel=1", "-jar", os.environ["OPENAPI_GENERATOR"], "generate"]
    skipped = "apiTests=false,modelTests=false,apiDocs=false,modelDocs=false"
    run(*generator, "--input-spec", document, "--output", directory, "--global-property", skipped, *options)


def test_java(node, document, tmp_path):
    project = tmp_path / "java"
    generate(document, project, "--generator-name", "java", "--library", "native")
    # The generated pom.xml would choose the versions of Maven's plugins.
    shutil.copy(CLIENTS / "java/pom.xml", project)
    shutil.copy(CLIENTS / "java/Scenario.java", project / "src/main/java")
    run("mvn", "--batch-mode", "--quiet", "compile", "dependency:copy-dependencies", cwd=project)
    drive(node, "java", "-enableassertions", "-cp", "target/classes:target/dependency/*", "Scenario", cwd=project)


def test_go(node, document, tmp_path):
    project = shutil.copytree(CLIENTS / "go", tmp_path / "go")
    # The generator gives the field `steps` a method HasSteps, which would collide with the field `has_steps`.
    names = "has_steps=StepsGiven,has_execution_ids=ExecutionIdsGiven,has_item_ids=ItemIdsGiven"
    options = ["--name-mappings", names, "--additional-properties", "withGoMod=false"]
    generate(document, project / "openapi", "--generator-name", "go", *options)
    drive(node, "go", "run", ".", cwd=project)


def test_typescript(node, document, tmp_path):
    project = shutil.copytree(CLIENTS / "typescript", tmp_path / "typescript")
    (project / "node_modules").symlink_to(TOOLS / "node_modules")
    run("openapi-typescript", document, "--output", "orbit.d.mts", cwd=project)
    run("tsc", "--strict", "--module", "nodenext", "--types", "node", "--noEmit", "scenario.mts", cwd=project)
    drive(node, "node", "scenario.mts", cwd=project)

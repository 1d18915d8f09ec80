;; Checks that history.edn is a well-formed Jepsen history with exactly the operations and faults of run.json.
(ns verify
  (:require [clojure.data.json :as json]
            [clojure.edn :as edn]
            [clojure.java.io :as io]))

(defn check [ok? & message]
  (when-not ok?
    (binding [*out* *err*] (apply println "history.edn:" message))
    (System/exit 1)))

(defn read-history [file]
  (with-open [reader (java.io.PushbackReader. (io/reader file))]
    (into [] (take-while #(not= ::end %)) (repeatedly #(edn/read {:eof ::end} reader)))))

(defn pairs
  "Pairs each invocation with the next event of its process."
  [history]
  (mapcat #(partition-all 2 %) (vals (group-by :process history))))

(defn comparable
  "Drops what run.json does not determine: the index, and the completion time of an unknown outcome."
  [event]
  (cond-> (-> event (dissoc :index) (update :f name))
    (and (= :info (:type event)) (not= :nemesis (:process event))) (dissoc :time)))

(defn client-pair [{:strs [process name key input output outcome status call_ns return_ns]}]
  (let [invocation {:process process, :type :invoke, :f name, :value [key input], :time call_ns}
        completion (case outcome
                     "answered" (assoc invocation :type :ok, :time return_ns, :value [key output])
                     "refused" (assoc invocation :type :fail, :time return_ns)
                     "unknown" (-> invocation (assoc :type :info) (dissoc :time)))]
    [invocation (cond-> completion status (assoc :status status))]))

(defn nemesis-pairs [{:strs [nemesis targets span probe]}]
  (let [event (fn [verb time] {:process :nemesis, :type :info, :f (str verb nemesis), :value targets, :time time})
        start (event "start-" (span "start_ns"))
        stop (event "stop-" (span "end_ns"))]
    [[start (assoc start :confirmed (probe "confirmed"), :probe (probe "detail"))]
     [stop stop]]))

(let [[folder] *command-line-args*
      history (read-history (io/file folder "history.edn"))
      run (json/read-str (slurp (io/file folder "run.json")))
      expected (frequencies (concat (map client-pair (run "operations")) (mapcat nemesis-pairs (run "faults"))))
      actual (frequencies (map #(mapv comparable %) (pairs history)))]
  (check (seq history) "it is empty")
  (check (= (map :index history) (range (count history))) "the indexes are not consecutive")
  (check (apply <= (map :time history)) "the times are not in order")
  (doseq [pair (concat (keys expected) (keys actual))]
    (check (= (expected pair) (actual pair))
           "expected" (expected pair 0) "but found" (actual pair 0) "of" (pr-str pair)))
  (println "history.edn:" (count history) "events match run.json"))
